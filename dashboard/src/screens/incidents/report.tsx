// The report on one incident, or on any span of time.

import { Link, useParams, useSearch } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { byTime } from "../../../../src/display/by-time.ts";
import { shellWord } from "../../../../src/text/shell/command-line.ts";
import type { ReportView } from "../../../../src/protocol/point-in-time/incident-routes.ts";
import { count } from "../../../../src/text/format.ts";
import { useReport, type Reported } from "../../api/incidents.ts";
import { useCli } from "../../ui/cli.tsx";
import { clockTime, exactTime, localTimes, spanText } from "../../ui/format.ts";
import { Card, Command, Loading, LoadError } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { Lasted } from "./incidents.tsx";
import { ScreensThen } from "./screens-then.tsx";
import { SpanForm } from "./span-form.tsx";

export function IncidentReport() {
  const { incident } = useParams({ from: "/incidents/$incident" });
  useCli([{ does: "This report", command: `skein incident get ${shellWord(incident)}` }]);
  return <Report reported={{ incident }} name={`Incident ${incident}`} />;
}

export function SpanReport() {
  const { since, until } = useSearch({ from: "/incidents/report" });
  const span = {
    ...(since !== undefined && { since: String(since) }),
    ...(until !== undefined && { until: String(until) }),
  };
  const flags = Object.entries(span).map(([name, when]) => ` --${name} ${shellWord(when)}`);
  useCli([{ does: "This report", command: `skein incident${flags.join("") || " --since 1h"}` }]);
  return (
    <Report reported={span} name="Report on a time range">
      <SpanForm key={flags.join("")} {...span} />
    </Report>
  );
}

function Report(props: {
  readonly reported: Reported;
  readonly name: string;
  readonly children?: ReactNode;
}) {
  const { reported, name, children } = props;
  const { data, error, isFetching, refetch } = useReport(reported);
  return (
    <div className="page report">
      <header className="job-head">
        <p className="crumbs">
          <Link to="/incidents" activeOptions={{ exact: true }}>
            Incidents
          </Link>{" "}
          <span aria-hidden="true">/</span> {name}
        </p>
        <h1>{data ? <Said text={data.text} /> : name}</h1>
        <div className="head-line">
          {data ? (
            <span className="dim">This report covers {spanText(data.since, data.until)}.</span>
          ) : null}
          <span className="grow" />
          <button type="button" onClick={() => void refetch({ cancelRefetch: false })}>
            {isFetching ? "Loading …" : "Refresh"}
          </button>
        </div>
      </header>
      {children}
      {error ? <LoadError error={error} what="The report" /> : null}
      {!error && !data ? <Loading what="the report" /> : null}
      {data ? <Sections report={data} /> : null}
    </div>
  );
}

function Sections({ report }: { readonly report: ReportView }) {
  const { todo, findings, harm, proof, errors, before, during, unknown } = report;
  const sentence = (text: string) => (
    <p>
      <Said text={text} />
    </p>
  );
  return (
    <>
      <Section title="What to do" items={todo}>
        {({ text, command }) => (
          <>
            {text === "" ? null : sentence(text)}
            {command === null ? null : <Command text={command} />}
          </>
        )}
      </Section>
      <ScreensThen report={report} />
      <Section title="What happened" items={byTime(findings)} paired>
        {({ since, until, stopped, text }) => (
          <>
            <At time={since} />
            <p>
              <Said text={text} /> <Lasted since={since} until={until} stopped={stopped} />
            </p>
          </>
        )}
      </Section>
      <Section title="Impact" items={harm}>
        {sentence}
      </Section>
      <Section title="Evidence" items={proof}>
        {sentence}
      </Section>
      <Section title="Errors" items={errors} paired>
        {(error) => (
          <>
            <b className="num">{count(error.count)} ×</b>
            <code dir="auto">{error.message}</code>
          </>
        )}
      </Section>
      <Changes title="Earlier changes" changes={before} />
      <Changes title="Concurrent changes" changes={during} />
      <Section title="What the history cannot show" items={unknown}>
        {sentence}
      </Section>
    </>
  );
}

function Changes(props: { readonly title: string; readonly changes: ReportView["before"] }) {
  return (
    <Section title={props.title} note="not necessarily the cause" items={props.changes} paired>
      {({ at, text }) => (
        <>
          <At time={at} />
          <p>
            <Said text={text} />
          </p>
        </>
      )}
    </Section>
  );
}

/** A card with a list, or nothing if the list is empty. The items of a `paired` one have two columns. */
function Section<Item>(props: {
  readonly title: string;
  readonly note?: string;
  readonly items: readonly Item[];
  readonly paired?: boolean;
  readonly children: (item: Item) => ReactNode;
}) {
  const { title, note, items, paired, children } = props;
  if (items.length === 0) return null;
  return (
    <Card title={title} note={note} wide>
      <ul className={paired ? "paired" : ""}>
        {items.map((item, at) => (
          <li key={at}>{children(item)}</li>
        ))}
      </ul>
    </Card>
  );
}

function Said({ text }: { readonly text: string }) {
  return <Prose text={localTimes(text)} />;
}

function At({ time }: { readonly time: string }) {
  return (
    <Link to="/" search={{ at: time }} className="num" title={`The cluster at ${exactTime(time)}`}>
      {clockTime(time)}
    </Link>
  );
}
