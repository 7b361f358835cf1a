# A request of a move waits for a member that is down. It arrives after an abort has given the volume's name to a clone.
{"driver":"Zfs","has_auto_failover":true,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"PowerCut":[{"Source":"Db"},25]}]
[{"Seconds":10},"Backup"]
[{"Change":["--time=",1]},{"DelayRequest":15}]
[{"Seconds":3},{"Restore":["Db","upgrade"]}]
[{"Seconds":3},{"MemberClock":{"ahead":100,"of":{"Source":"Db"}}}]
[{"Seconds":3},{"Move":["Db",{"Target":"Db"}]}]
[{"Phase":["committed",3]},{"PowerCut":[{"Source":"Db"},3]}]
[{"Seconds":5},{"Abort":"Db"}]
