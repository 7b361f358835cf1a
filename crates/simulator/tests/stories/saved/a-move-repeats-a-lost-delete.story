# The answer to the delete of the old workload is lost. The move must not start that workload again without its data.
{"driver":"Zfs","has_auto_failover":true,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":0},{"Stop":"Db"}]
[{"Change":["POST /1.0/instances?",2]},{"RepositoryDown":40}]
[{"Seconds":0},"DeleteSnapshots"]
[{"Seconds":3},{"Reboot":[{"Source":"Store"},2]}]
[{"Change":["reboot.",0]},"CtrlC"]
[{"Seconds":0},{"Move":["Store",{"Target":"Store"}]}]
[{"Phase":["committed",17]},{"DelayRequest":15}]
[{"Seconds":60},{"Start":"Db"}]
[{"Seconds":3},{"PowerCut":[{"Source":"Db"},25]}]
