// A report's links to the screens as they were at its beginning.

import { Link, linkOptions } from "@tanstack/react-router";
import { isTerm } from "../../../../src/protocol/filter.ts";
import type { ReportView } from "../../../../src/protocol/past/incident-routes.ts";
import { subjectOf } from "../../../../src/protocol/past/troubles.ts";
import { count, dayAndTime, shortId } from "../../ui/format.ts";
import { Card, Name } from "../../ui/parts.tsx";

/** A whole zone of workers can be lost at once. */
const namedMax = 24;

/** Matches the id in "job 4f2a91c0" and in "4f2a91c0 (render)". */
const jobId = /(?<=\b[Jj]ob )[0-9a-f]{8,16}\b|\b[0-9a-f]{8}(?= \()/g;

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
        {named.slice(0, namedMax).map(({ text, link }) => (
          <Link key={text} className="chip on" {...link}>
            <Name text={text} />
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

function namedIn({ since: at, text, findings, harm }: ReportView) {
  // A report has no field for its jobs, but its sentences name them.
  const jobs = [text, ...harm].join(" ").match(jobId) ?? [];
  return [
    ...findings.flatMap(({ kind, about }) => about.flatMap((name) => linkTo(kind, name, at))),
    ...jobs.map((job) => ({
      text: `job ${shortId(job)}`,
      link: linkOptions({ to: "/jobs/$job", params: { job }, search: { at } }),
    })),
  ];
}

/** Only a subject that has a screen with a past gets a link. */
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
  return link ? [{ text, link }] : [];
}
