# an app started on older data
# an app started on older data: db-data lacks 4, 71-73
{"driver":"Dir","has_auto_failover":true,"has_networks":false,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":30},{"PullCable":[{"Source":"Db"},25]}]
[{"Seconds":3},{"Restore":["Db","copy"]}]
[{"Seconds":3},"RemoveAgent"]
[{"Seconds":3},"Backup"]
[{"Change":["--time=",1]},{"Move":["Db",{"Target":"Db"}]}]
[{"Phase":["switching",28]},{"PowerCut":["Acting",40]}]
[{"Phase":["committed",0]},{"DelayRequest":15}]
[{"Seconds":70},{"Remove":[{"Source":"Db"},25]}]
