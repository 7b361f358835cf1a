# A stopped app gets a new image, fails over, and stays off.
{"driver":"Btrfs","is_pinned":false,"has_two_volumes":false}
[{"Seconds":0},{"Stop":"Db"}]
[{"Seconds":10},{"Apply":["Db","V2"]}]
[{"Seconds":70},{"PowerCut":[{"Source":"Db"},130]}]
[{"Seconds":21},"FenceConfirm"]
