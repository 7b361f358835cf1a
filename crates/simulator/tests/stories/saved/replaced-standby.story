# No failover stays promised from a copy whose member was replaced.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"Remove":[{"Target":"Db"},25]}]
[{"Seconds":30},"Replace"]
[{"Seconds":0},{"PullCable":[{"Source":"Db"},3600]}]
[{"Seconds":21},"FenceConfirm"]
