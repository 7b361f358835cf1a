# Ends the start with the exit $code.
exit "$code"
