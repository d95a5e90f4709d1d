"""The program behind .ci/check."""
