"""Dask's side of map.ts. For each count on stdin, it maps that many tasks and prints their rate."""

import logging
import signal
import sys
import time

import dask
from distributed import Client, LocalCluster


def noop(n):
    return n


def rate(client, count):
    inputs = list(range(count))
    began = time.perf_counter()
    # Without pure=False, Dask would hash each input, and could reuse the results of an earlier round.
    futures = client.map(noop, inputs, pure=False)
    results = client.gather(futures)
    seconds = time.perf_counter() - began
    if results != inputs:
        raise RuntimeError("Dask returned wrong results")
    return count / seconds


def main(workers, folder):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    dask.config.set(
        {
            "temporary-directory": folder,
            # Send tasks ahead, as Skein does. By default, they wait on the scheduler for a free thread.
            "distributed.scheduler.worker-saturation": float("inf"),
            "distributed.worker.profile.enabled": False,
        }
    )
    with LocalCluster(
        n_workers=workers,
        threads_per_worker=1,
        host="127.0.0.1",
        dashboard_address=None,
        # The scheduler has an HTTP port even without a dashboard.
        scheduler_kwargs={"dashboard": False, "dashboard_address": "127.0.0.1:0"},
        silence_logs=logging.ERROR,
    ) as cluster, Client(cluster) as client:
        for line in sys.stdin:
            measured = rate(client, int(line))
            # Releasing the results must not take CPU time from the next turn.
            deadline = time.monotonic() + 30
            while cluster.scheduler.tasks and time.monotonic() < deadline:
                time.sleep(0.05)
            client.run(noop, 0)
            print(measured, flush=True)


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2])
