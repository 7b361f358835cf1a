# The user confirms a member that still runs two apps.
{"driver":"Btrfs","has_auto_failover":false,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":0},{"Apply":["Reader","Broken"]}]
[{"Seconds":10},{"Restore":["Reader","upgrade"]}]
[{"Phase":["committed",16]},{"PullCable":[{"Source":"Db"},130]}]
[{"Seconds":21},"FenceConfirm"]
