// Who may use a route or a socket (D7). Each of them names one of these lists, or a list of its own.

import type { May } from "../route.ts";

const submit = ["submitter", "operator", "admin", "pass"] as const;
const view = ["viewer", ...submit] as const;
/** A route that admits these roles must restrict them to their app (src/master/api/apps/scope-guard.ts). */
const scoped = ["app", "scopedPass"] as const;

export const may = {
  view,
  viewOwn: [...view, ...scoped],
  submit,
  changeOwn: [...submit, ...scoped],
  /** An app's token enqueues, and only its task tokens create children. */
  createJobs: [...submit, "scopedPass"],
  attempt: ["pass", "scopedPass"],
  /** A producer has only these calls, and only on named jobs. */
  produce: ["producer", ...submit, ...scoped],
  /** Excludes task tokens: a compromised replica must not be able to make its access permanent, or lock out its owner. */
  signIn: ["viewer", "submitter", "operator", "admin"],
  deploy: ["submitter", "operator", "admin"],
  operate: ["operator", "admin"],
  administer: ["admin"],
  work: ["worker", "master"],
  heartbeat: ["gateway", "master"],
  replicate: ["master"],
} as const satisfies Record<string, May>;
