# A fleet without an agent recovers from a killed rolling reboot.
{"driver":"Btrfs","has_auto_failover":false,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":0},{"ScheduleDump":20}]
[{"Seconds":3},"RemoveAgent"]
[{"Seconds":3},{"Reboot":[{"Source":"Store"},3]}]
[{"Change":["reboot.",0]},{"Abort":"Store"}]
[{"Seconds":10},{"DeclareVolume":1}]
[{"Change":["POST /1.0/instances?",2]},{"PullCable":[{"Source":"Db"},15]}]
[{"Seconds":3},{"Restore":["Db","backup"]}]
[{"Phase":["committed",9]},{"Push":["Store","V3"]}]
[{"Seconds":3},{"Migrate":2}]
[{"Change":["app.",8]},"Kill"]
