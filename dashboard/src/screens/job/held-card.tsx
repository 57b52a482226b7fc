// The card that names the first of a job's held tasks.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../src/client/index.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { useTasks } from "../../api/queries.ts";
import { exactTime } from "../../ui/format.ts";
import { Card, Loading, LoadError } from "../../ui/parts.tsx";

const namedMax = 5;

export function HeldCard({ job, held }: { readonly job: string; readonly held: HeldTasks }) {
  const tasks = useTasks(job, "asks:true");
  const first = tasks.data?.pages[0]?.items.slice(0, namedMax);
  const until = exactTime(held.until).replace(/:\d\d\.\d+/, "");
  return (
    <Card title="Held tasks" note={`unless retried, they will fail at ${until}`} wide>
      {tasks.error && !first ? <LoadError error={tasks.error} what="The tasks" /> : null}
      {tasks.isPending ? <Loading what="tasks" /> : null}
      <ul className="held-tasks">
        {first?.map(({ task, attempt, message }) => (
          <li key={task}>
            <Link to="/jobs/$job/$task" params={{ job, task: String(task) }}>
              Task {count(task)}
            </Link>
            <span className="dim">{plural(attempt, "attempt")}</span>
            <code dir="auto" title={message}>
              {message?.split("\n", 1)[0]}
            </code>
          </li>
        ))}
      </ul>
      <p className="held-tasks-more">
        <Link to="/jobs/$job" params={{ job }} search={{ tab: "tasks" }}>
          {held.tasks > namedMax ? `See all ${count(held.tasks)}` : "See them in the task list"}
        </Link>
      </p>
    </Card>
  );
}

type HeldTasks = NonNullable<JobView["asks"]>;
