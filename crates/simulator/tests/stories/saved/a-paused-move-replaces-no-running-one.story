# A paused move wrote its first record while another move switched the volumes, and the app started empty.
{"driver":"Btrfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"Move":["Store",{"Target":"Store"}]}]
[{"Request":12},"LoseResponse"]
[{"Request":7},{"Pause":150}]
[{"Seconds":0},{"Push":["Store","V2"]}]
[{"Change":["app.",24]},"Resume"]
[{"Seconds":10},{"Move":["Store",{"Third":"Store"}]}]
[{"Request":12},{"Pause":150}]
[{"Seconds":0},{"Move":["Store",{"Target":"Store"}]}]
[{"Phase":["committed",36]},"Resume"]
