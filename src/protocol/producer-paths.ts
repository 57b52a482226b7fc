// The paths that a producer calls. They are separate from endpoints.ts, so that a producer's bundle need not include that
// entire table.

export const producerPaths = {
  version: "/v1/version",
  enqueue: "/v1/enqueue",
  namedJob: "/v1/tasks/:task/jobs/:id",
  waitJobs: "/v1/jobs:wait",
  deleteJob: "/v1/jobs/:job",
  jobs: "/v1/jobs",
  jobCounts: "/v1/jobs:counts",
  followJobs: "/v1/jobs:follow",
  cancelJobs: "/v1/jobs:cancel",
  retryJobs: "/v1/jobs:retry",
  deleteJobs: "/v1/jobs:delete",
  eraseTenant: "/v1/tenants:erase",
  queue: "/v1/queues/:queue",
  schedules: "/v1/schedules",
  subscriptions: "/v1/subscriptions",
} as const;
