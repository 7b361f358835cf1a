# The plan of a restore says that the app returns to its current data if it fails.
{"driver":"Btrfs","has_two_volumes":false,"is_pinned":false}
[{"Seconds":30},{"PowerCut":[{"Source":"Db"},26]}]
[{"Seconds":21},"FenceConfirm"]
[{"Phase":["starting",0]},{"Move":["Web",{"Third":"Web"}]}]
[{"Seconds":3},{"Apply":["Store","V3"]}]
[{"Seconds":10},{"Restore":["Store","upgrade"]}]
[{"Phase":["starting",6]},{"PullCable":[{"Source":"Db"},15]}]
[{"Seconds":3},{"Move":["Db",{"Third":"Db"}]}]
[{"Phase":["switching",0]},{"Remove":[{"Source":"Db"},25]}]
[{"Seconds":27},{"Abort":"Db"}]
[{"Request":2},{"Pause":130}]
