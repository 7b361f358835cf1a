# Status advises no start by hand for a workload whose volumes are detached.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"OperatorClock":{"ahead":3600}}]
[{"Seconds":3},{"Apply":["Store","Broken"]}]
[{"Request":17},{"Apply":["Store","Broken"]}]
[{"Change":["app.",2]},{"Apply":["Store","Broken"]}]
[{"Seconds":2},"Resume"]
