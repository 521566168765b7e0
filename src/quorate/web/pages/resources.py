"""The page of one resource."""

from __future__ import annotations

from quorate.model.base import LocalValue
from quorate.model.resources.properties import PropertyValue
from quorate.output.changes import ChangeLine, change_lines
from quorate.output.cluster_summary import ClusterSummary
from quorate.output.property_value import value_text
from quorate.output.signs import Sign, sign_of_resource
from quorate.schema.dependencies import ImpactView
from quorate.schema.explanations import ResourceExplanation
from quorate.schema.history import PastChanges
from quorate.schema.objects import ResourceView


class ResourcePage(LocalValue):
    """Everything on the page of a resource."""

    resource: ResourceView
    type: str
    sign: Sign
    explained: ResourceExplanation
    settings: tuple[tuple[str, str], ...]
    impact: ImpactView
    history: tuple[ChangeLine, ...]


def resource_page(
    summary: ClusterSummary,
    resource: ResourceView,
    found: ResourceExplanation,
    impact: ImpactView,
    changes: PastChanges,
) -> ResourcePage:
    """Return the content of the page of one resource."""
    return ResourcePage(
        resource=resource,
        type=resource.type,
        sign=sign_of_resource(resource.state, resource.desired_state),
        explained=found,
        settings=_settings(resource.properties, resource.secrets),
        impact=impact,
        history=change_lines(summary.clock, changes),
    )


def _settings(properties: dict[str, PropertyValue], secrets: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    shown = [(name, value_text(value)) for name, value in sorted(properties.items())]
    return (*shown, *((name, "secret, is set") for name in secrets))
