"""Works on the queue's jobs, and sleeps while there are none. Start any number: python3 worker.py"""

from contextlib import suppress

import raftd

with raftd.Client() as db:
    while True:
        db.wait_for({"op": "waiting"})
        if job := db.propose({"op": "take", "seconds": 30}).result:  # Another worker may have been faster.
            print(job["task"], flush=True)  # Do the work here.
            with suppress(raftd.Rejected):  # If the lease has expired, the job runs again.
                db.propose({"op": "finish", "job": job["job"], "lease": job["lease"]})
