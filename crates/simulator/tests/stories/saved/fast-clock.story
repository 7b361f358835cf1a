# Copies count after a restore from a computer whose clock is an hour ahead.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":0},{"OperatorClock":{"ahead":3600}}]
[{"Seconds":3},{"Restore":["Db","copy"]}]
