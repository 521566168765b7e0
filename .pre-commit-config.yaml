# The checks of ./test that take seconds. To run them before each commit: scripts/setup && .venv/bin/pre-commit install
# They use the programs in .venv, so their versions are the locked ones.
repos:
  - repo: local
    hooks:
      - id: format
        name: format
        entry: .venv/bin/ruff format --force-exclude
        language: system
        types: [python]
      - id: lint
        name: lint
        entry: .venv/bin/ruff check --force-exclude
        language: system
        types: [python]
      - id: imports
        name: imports
        entry: .venv/bin/lint-imports --no-logo --cache-dir .mypy_cache/import_linter
        language: system
        types_or: [python, toml]
        pass_filenames: false
      - id: types
        name: types
        entry: .venv/bin/mypy
        language: system
        types_or: [python, toml]
        pass_filenames: false
