// What the Overview says about named tasks: the card with the worst ones, and their part of the tile "Failing".

import { Link } from "@tanstack/react-router";
import { failedShare, totalOf } from "../../../../src/display/task-activity-text.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { useWorstTasks } from "../../api/app-activity.ts";
import type { Span } from "../../api/summaries.ts";
import { percent } from "../../ui/format.ts";
import { Card } from "../../ui/parts.tsx";
import type { SparkProps } from "../../ui/spark.tsx";
import { TaskTable } from "./task-table.tsx";

export function TasksCard({ span }: { readonly span: Span }) {
  const { data } = useWorstTasks(span);
  const worst = data?.items[0];
  if (!data || !worst) return null;
  const { tasks, failing } = data.total;
  const note = (
    <Link to="/apps/$app" params={{ app: worst.app }}>
      {failing > 0 ? `${count(failing)} failing, ` : ""}
      {count(tasks)} in all
    </Link>
  );
  return (
    <Card title="Tasks" note={note} wide>
      <TaskTable view={data} rows={data.items} />
    </Card>
  );
}

/**
 * The tile usually shows the tasks that have failed in the last seconds, which is `share` of all. That misses both
 * a burst that is over and attempts that will be retried. So the figures of named tasks replace it if they are worse.
 */
export function useNamedFailures(span: Span, share: number): Partial<SparkProps> {
  const { data } = useWorstTasks(span);
  if (!data) return {};
  const { from, stepMs, total } = data;
  const named = failedShare(total) ?? 0;
  if (total.failing === 0 && named <= share) return {};
  const failed = totalOf(total.failedAttempts);
  return {
    from,
    stepMs,
    value: total.failing > 0 ? plural(total.failing, "task") : percent(named),
    note: failed > 0 ? `${count(failed)} of ${plural(totalOf(total.attempts), "attempt")}` : "",
    points: total.attempts.map((all, at) => (total.failedAttempts[at] ?? 0) / Math.max(1, all)),
  };
}
