# An agent that is added during an outage doesn't fail over a workload that Incus starts at boot.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},"RemoveAgent"]
[{"Seconds":3},{"PowerCut":[{"Source":"Db"},130]}]
[{"Seconds":21},"FenceConfirm"]
[{"Seconds":5},"AddAgent"]
