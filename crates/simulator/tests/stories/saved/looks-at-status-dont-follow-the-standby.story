# After a long wait, the user looks at the app again and again while the standby's rounds freeze it.
{"driver":"Dir","has_auto_failover":false,"has_networks":true,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":10},{"Reboot":[{"Third":"Store"},3]}]
[{"Seconds":15},"Kill"]
[{"Seconds":3},{"Reboot":[{"Target":"Store"},1]}]
[{"Seconds":0},{"Apply":["Store","V3"]}]
[{"Phase":["switching",15]},"Resume"]
