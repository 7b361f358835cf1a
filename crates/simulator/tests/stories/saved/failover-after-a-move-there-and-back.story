# The newest copy is on the member that fails, after a move there and back. fence-confirm names an older one.
{"driver":"Dir","has_auto_failover":false,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":3},{"Move":["Db",{"Target":"Db"}]}]
[{"Phase":["committed",0]},{"Apply":["Web","V3"]}]
[{"Seconds":0},{"PullCable":[{"Source":"Db"},35]}]
[{"Phase":["committed",19]},"Resume"]
[{"Request":9},{"Pause":150}]
[{"Seconds":0},{"Move":["Db",{"Target":"Db"}]}]
[{"Change":["\"freeze\"",2]},{"Remove":[{"Source":"Db"},60]}]
[{"Seconds":21},"FenceConfirm"]
