"""main.py STEPS JOB... runs the steps, which commas separate, of each job in the files with_JOB.py.

`write` stores the notes, `check` searches them, and `change` replaces and deletes some and checks the effect.
"""

import importlib
import sys

for name in sys.argv[2:]:
    job = importlib.import_module(f"with_{name}")
    for step in sys.argv[1].split(","):
        getattr(job, step)()
    print(f"ok: {name}", flush=True)
