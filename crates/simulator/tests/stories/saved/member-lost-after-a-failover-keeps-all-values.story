# The new member dies after a second failover. Only a copy has its last values.
{"driver":"Zfs","has_auto_failover":true,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":30},{"PullCable":[{"Source":"Db"},40]}]
[{"Seconds":0},{"Push":["Db","Broken"]}]
[{"Request":6},{"Pause":150}]
[{"Seconds":0},{"PowerCut":[{"Source":"Db"},60]}]
[{"Seconds":21},"FenceConfirm"]
[{"Phase":["starting",1]},"Resume"]
[{"Seconds":10},"DeleteCopy"]
[{"Seconds":1},{"Remove":[{"Source":"Db"},25]}]
