/** The names and sizes that the application, its callers and its pages have in common. */

export const shop = {
  app: "shop",
  names: 200,
  /** Its jobs fail since the second version. */
  brokenTask: "task-007",
  waitingTask: "order",
  flowTask: "import",
  flowSteps: 1_000,
  /** No worker takes its jobs, so they stay ready. */
  stuckQueue: "exports",
} as const;

/** The task of the job with this number. */
export const taskOf = (n: number): string => `task-${String(n % shop.names).padStart(3, "0")}`;

export const callerIdOf = (n: number): string => `request-${n}`;
