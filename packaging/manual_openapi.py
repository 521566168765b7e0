"""MkDocs hook that appends the routes and schemas of the OpenAPI document to their page."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.pages import Page

PAGE: Final = "reference/rest-routes.md"

Json = dict[str, Any]


def type_of(schema: Json) -> str:
    """Describe a JSON schema in a few words, with links to the schemas that it names."""
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#schema-{name.lower()})"
    if "anyOf" in schema:
        return " or ".join(map(type_of, schema["anyOf"]))
    if values := schema.get("enum") or ([schema["const"]] if "const" in schema else []):
        return " or ".join(f"`{json.dumps(value)}`" for value in values)
    if "items" in schema:
        return f"list of {type_of(schema['items'])}"
    if isinstance(schema.get("additionalProperties"), dict):
        return f"map of {type_of(schema['additionalProperties'])}"
    return str(schema.get("format") or schema.get("contentEncoding") or schema.get("type", "any"))


def entry(name: str, schema: Json, description: str, *, required: bool) -> str:
    """Return the list item for a parameter or a field."""
    default = f", default `{json.dumps(schema['default'])}`" if "default" in schema else ""
    return f"- `{name}` ({type_of(schema)}{', required' * required}{default}): {description}"


def route(method: str, path: str, operation: Json) -> Iterator[str]:
    """Yield the paragraphs about one route."""
    yield f"### `{method.upper()} {path}`"
    yield f"{operation['summary']}. {operation.get('description', '')}"
    facts = [f"Operation `{operation['operationId']}`", f"role: {operation['x-role']}"]
    for title, part in (("request", operation.get("requestBody", {})), ("response", operation["responses"]["200"])):
        if content := part.get("content", {}).get("application/json"):
            facts.append(f"{title}: {type_of(content['schema'])}")
    yield "; ".join(facts) + "."
    yield "\n".join(
        entry(one["name"], one["schema"], one["description"], required=one.get("required", False))
        for one in operation["parameters"]
    )


def paragraphs(document: Json) -> Iterator[str]:
    """Yield the routes by tag, and then all schemas."""
    for tag in document["tags"]:
        yield f"## {tag['name'].replace('-', ' ').capitalize()}\n\n{tag['description']}"
        for path, methods in document["paths"].items():
            for method, operation in methods.items():
                if tag["name"] in operation["tags"]:
                    yield from route(method, path, operation)
    yield "## Schemas"
    for name, schema in document["components"]["schemas"].items():
        yield f'### <span id="schema-{name.lower()}"></span>{name}\n\n{schema["description"]}'
        is_request = schema.get("additionalProperties") is False  # a response has all its fields
        yield "\n".join(
            entry(field, one, one["description"], required=is_request and field in schema["required"])
            for field, one in schema.get("properties", {}).items()
        ) or type_of(schema)


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, **_: object) -> str:
    """Append the reference to its page."""
    if page.file.src_uri != PAGE:
        return markdown
    document = json.loads(Path(config.docs_dir, "reference/openapi.json").read_text())
    return "\n\n".join((markdown, *paragraphs(document)))
