"""The OpenAPI document, which describes the REST API."""
