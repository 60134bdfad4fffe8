"""Works on the queue's jobs, and sleeps while there are none. Start any number: python3 worker.py

If the nodes have a token file, add this line with a new token, and pass that token to the worker in RAFTD_TOKEN:

    command:take,command:finish,query:waiting  TOKEN  worker
"""

from contextlib import suppress

import raftd

with raftd.Client() as db:
    while True:
        db.wait_for({"op": "waiting"})
        if job := db.propose({"op": "take", "seconds": 30}).result:  # Another worker may have been faster.
            print(job["task"], flush=True)  # Do the work here.
            with suppress(raftd.Rejected):  # If the lease has expired, the job runs again.
                db.propose({"op": "finish", "job": job["job"], "lease": job["lease"]})
