"""Prints the requirements of the integrations that each Home Assistant imports. The official image has those of all."""

import json
import sys
from pathlib import Path

wanted = "ai_task analytics assist_satellite backup camera frontend hardware recorder stream usb zeroconf".split()
for name in wanted:
    manifest = json.loads(Path(sys.argv[1], name, "manifest.json").read_text())
    print(*manifest.get("requirements", []), sep="\n")
    others = manifest.get("dependencies", []) + manifest.get("after_dependencies", [])
    wanted += [other for other in others if other not in wanted]
