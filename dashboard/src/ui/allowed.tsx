// Shows its children only to a role that may use them.

import type { ReactNode } from "react";
import type { JobView } from "../../../src/client/index.ts";
import { useAccess } from "../api/access.ts";

/** Without a job, the children are for operators. With one, they are also for its submitter. */
export function Allowed({
  job,
  children,
}: {
  readonly job?: JobView;
  readonly children: ReactNode;
}) {
  const { mayOperate, mayChange } = useAccess();
  return (job ? mayChange(job) : mayOperate) ? children : null;
}
