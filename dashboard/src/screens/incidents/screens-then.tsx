// A report's links to the screens as they were at its beginning. What came into it later may not have existed
// then, so its link leads to that later time.

import { Link, linkOptions } from "@tanstack/react-router";
import { subjectOf } from "../../../../src/protocol/alerts.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { count, shortId } from "../../../../src/text/format.ts";
import type { ReportView } from "../../../../src/protocol/point-in-time/incident-routes.ts";
import { clockTime, dayAndTime } from "../../ui/format.ts";
import { Card, Name } from "../../ui/parts.tsx";

/** A whole zone of workers can be lost at once. */
const namedMax = 24;

const lists = [
  ["/", "Overview"],
  ["/workers", "Workers"],
  ["/queues", "Queues"],
  ["/jobs", "Jobs"],
  ["/services", "Services"],
] as const;

export function ScreensThen({ report }: { readonly report: ReportView }) {
  const at = report.since;
  const named = [...new Map(namedIn(report).map((one) => [one.text, one])).values()];
  return (
    <Card title="The cluster when it began" note={dayAndTime(at)} wide>
      <p>
        {named.slice(0, namedMax).map(({ text, link, from }) => (
          <Link key={text} className="chip on" {...link}>
            <Name text={from === at ? text : `${text} at ${clockTime(from)}`} />
          </Link>
        ))}
        {named.length > namedMax ? `and ${count(named.length - namedMax)} more ` : ""}
        {lists.map(([to, name]) => (
          <Link key={to} className="chip" to={to} search={{ at }}>
            {name}
          </Link>
        ))}
      </p>
    </Card>
  );
}

function namedIn({ since: began, findings, jobs = [] }: ReportView) {
  const from = (time: string) => (time > began ? time : began);
  return [
    ...findings.flatMap(({ kind, about, since }) =>
      about.flatMap((name) => linkTo(kind, name, from(since))),
    ),
    ...jobs.map(({ id: job, created }) => ({
      text: `job ${shortId(job)}`,
      link: linkOptions({ to: "/jobs/$job", params: { job }, search: { at: from(created) } }),
      from: from(created),
    })),
  ];
}

/** Only a subject that has a screen with a historical view gets a link. */
function linkTo(kind: string, name: string, at: string) {
  const subject = kind === "WorkerLost" ? "worker" : subjectOf(kind);
  const text = `${subject} ${name}`;
  const links = {
    worker: linkOptions({ to: "/workers/$worker", params: { worker: name }, search: { at } }),
    service: linkOptions({ to: "/services/$service", params: { service: name }, search: { at } }),
    queue: linkOptions({ to: "/jobs", search: { filter: isTerm("queue", name), at } }),
    task: linkOptions({ to: "/jobs", search: { filter: isTerm("task", name), at } }),
  };
  const link = Object.entries(links).find(([one]) => one === subject)?.[1];
  return link ? [{ text, link, from: at }] : [];
}
