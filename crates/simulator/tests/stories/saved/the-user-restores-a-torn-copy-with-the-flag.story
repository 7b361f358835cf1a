# The newest point is the copy of a failed move, whose snapshot was taken while the app wrote.
{"driver":"Dir","has_auto_failover":false,"has_networks":true,"has_two_volumes":true,"is_pinned":false,"keeps_root_disk":false}
[{"Seconds":10},{"Reboot":[{"Target":"Store"},1]}]
[{"Seconds":10},{"Apply":["Store","Broken"]}]
[{"Seconds":10},{"Restore":["Store","upgrade"]}]
[{"Seconds":10},{"Move":["Store",{"Third":"Store"}]}]
[{"Seconds":0},{"Move":["Store",{"Target":"Store"}]}]
