# A refresh of the standby arrives after a restore has replaced its source.
{"driver":"Btrfs","has_auto_failover":false,"has_networks":true,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":70},{"DeclareVolume":null}]
[{"Change":["app.",7]},{"FillPool":["Acting",3]}]
[{"Request":3},{"Pause":150}]
[{"Change":["homelab.standby.",0]},"Resume"]
[{"Change":["homelab.standby.",0]},{"DelayRequest":15}]
[{"Seconds":0},{"Restore":["Db","backup"]}]
