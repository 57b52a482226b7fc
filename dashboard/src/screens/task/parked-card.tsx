// The card that says why a job or a task is parked, and what to do about it.

import { Link } from "@tanstack/react-router";
import { prospectText, refusersText } from "../../../../src/display/parked-text.ts";
import type { ParkedView } from "../../../../src/protocol/apps/parked-view.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { Ago, Card } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";

/** `shown` is the task that the page is about. A job keeps only its latest cause, which may be another task's. */
export function ParkedCard(props: {
  readonly job: string;
  readonly parked: ParkedView;
  readonly shown?: number;
}) {
  const { job, parked, shown } = props;
  const { error, task } = parked;
  const title = shown === undefined ? plural(parked.tasks, "parked task") : "Why it is parked";
  return (
    <Card title={title} note={error.code} wide>
      <dl className="parked">
        <dt>Cause</dt>
        <dd dir="auto">
          {task === shown ? null : (
            <>
              <Link to="/jobs/$job/$task" params={{ job, task: String(task) }}>
                Task {count(task)}
              </Link>
              {": "}
            </>
          )}
          <Prose text={error.message} />
        </dd>
        {error.hint === undefined ? null : (
          <>
            <dt>Remedy</dt>
            <dd dir="auto">
              <Prose text={error.hint} />
            </dd>
          </>
        )}
        <dt>Refused by</dt>
        <dd>{refusersText(parked)}</dd>
        <dt>First refused</dt>
        <dd>
          <Ago at={parked.since} />
        </dd>
        <dt>Next</dt>
        <dd>{prospectText(parked)}</dd>
      </dl>
    </Card>
  );
}
