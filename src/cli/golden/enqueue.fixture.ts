// The answers of the fake cluster to `skein enqueue`. A job with the id "6" exists already.

import type { FakeRoutes } from "../fakes.fixture.ts";

const jobId = "4f2a91c0aabbccdd";

export const enqueueRoutes: FakeRoutes = {
  "PATCH /v1/jobs/77aa": () => ({ id: "77aa00112233ffee", priority: 10 }),
  "POST /v1/enqueue": ({ body }) => {
    const [{ id }] = JSON.parse(body).jobs;
    return {
      items: [{ id, jobId, created: id !== "6", state: id === "6" ? "failed" : "waiting" }],
    };
  },
  "GET /v1/tasks/square/jobs/7/result": () => ({ jobId, state: "succeeded", result: 144 }),
};
