// The card that names the first of a job's tasks that ask what to do.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../src/client/index.ts";
import { count, plural } from "../../../../src/protocol/text.ts";
import { useTasks } from "../../api/queries.ts";
import { exactTime } from "../../ui/format.ts";
import { Card, Loading, Trouble } from "../../ui/parts.tsx";

const namedMax = 5;

export function AskingCard({ job, asks }: { readonly job: string; readonly asks: Asks }) {
  const tasks = useTasks(job, "asks:true");
  const first = tasks.data?.pages[0]?.items.slice(0, namedMax);
  const until = exactTime(asks.until).replace(/:\d\d\.\d+/, "");
  return (
    <Card title="Held tasks" note={`unless retried, they will fail at ${until}`} wide>
      {tasks.error && !first ? <Trouble error={tasks.error} what="The tasks" /> : null}
      {tasks.isPending ? <Loading what="tasks" /> : null}
      <ul className="asking">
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
      <p className="asking-more">
        <Link to="/jobs/$job" params={{ job }} search={{ tab: "tasks" }}>
          {asks.tasks > namedMax ? `See all ${count(asks.tasks)}` : "See them in the task list"}
        </Link>
      </p>
    </Card>
  );
}

type Asks = NonNullable<JobView["asks"]>;
