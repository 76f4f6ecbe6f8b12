"""The implementation of bin/test. docs/adr/0014-integration-tests-have-a-runner.md explains its design."""
