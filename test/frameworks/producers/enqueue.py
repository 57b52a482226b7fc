# Enqueues a job by plain HTTP, and prints its result.
import json
import os
import urllib.request


def call(path, body=None):
    headers = {"Authorization": "Bearer " + os.environ["SKEIN_TOKEN"], "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    with urllib.request.urlopen(urllib.request.Request(os.environ["SKEIN_URL"] + path, data, headers)) as answer:
        return json.load(answer)


job = call("/v1/enqueue", {"jobs": [{"task": "square", "input": 9, "id": "from-python"}]})["items"][0]
print(job["created"], call("/v1/tasks/square/jobs/from-python/result?wait=40000")["result"])
