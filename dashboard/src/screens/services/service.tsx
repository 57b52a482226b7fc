// The screen of one service: what it is doing and why, its calls, replicas, versions and output.

import { Link, useParams } from "@tanstack/react-router";
import { whom } from "../../../../src/display/whom.ts";
import { SkeinError, type AnyView } from "../../../../src/client/index.ts";
import { shellWord } from "../../../../src/text/shell/command-line.ts";
import { replicasText } from "../../../../src/display/service-text.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { useService, useServiceWhy } from "../../api/services.ts";
import { useCli } from "../../ui/cli.tsx";
import { Command, Empty, Fact, Loading, Name, OnlyNow, LoadError } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { ServiceState } from "../../ui/states.tsx";
import { Actions } from "./service-actions.tsx";
import { Calls } from "./service-calls.tsx";
import { Output } from "./service-output.tsx";
import { Replicas } from "./service-replicas.tsx";
import { Versions } from "./service-versions.tsx";
import { versionText, Words } from "./services.tsx";

export function Service() {
  const { service: name } = useParams({ from: "/services/$service" });
  const { data, error } = useService(name);
  useCli(cliOf(shellWord(name), data));
  const isHistorical = useIsHistorical();
  if (!isHistorical && error instanceof SkeinError && error.code === "unknown_service") {
    return (
      <div className="page">
        <h1>There is no such service</h1>
        <Empty why={`No service is named ${name}. It may have been removed.`}>
          <Link to="/services">All services</Link>
        </Empty>
      </div>
    );
  }
  if (error && !data) return <LoadError error={error} what={`Service ${name}`} />;
  if (!data) return <Loading what={`service ${name}`} />;
  return (
    <div className="page service">
      <Head service={data} />
      {isHistorical ? null : <Calls service={data} />}
      <Replicas service={data} />
      <Versions service={data} />
      {isHistorical ? <OnlyNow what="Calls and output" /> : <Output service={data} />}
    </div>
  );
}

function cliOf(name: string, service: AnyView<"service"> | undefined) {
  const { min = 1, max = 1 } = service?.replicas ?? {};
  const range = min === max ? min : `${min}..${max}`;
  const to = service?.rollbackTo ? ` --to ${service.rollbackTo}` : "";
  return [
    { does: "This service", command: `skein service get ${name}` },
    { does: "What it is doing or waiting for", command: `skein why ${name}` },
    { does: "Follow its output", command: `skein logs ${name} -f` },
    { does: "Scale it", command: `skein service set ${name} --replicas ${range}` },
    { does: "Roll it back", command: `skein service rollback ${name}${to}` },
    { does: "Replace all its replicas", command: `skein service restart ${name}` },
    { does: "Remove it", command: `skein service remove ${name}` },
  ];
}

function Head({ service }: { readonly service: AnyView<"service"> }) {
  const { name, state, routes, functions } = service;
  return (
    <header className="job-head">
      <p className="crumbs">
        <Link to="/services">Services</Link>
      </p>
      <div className="head-line">
        <h1>
          <Name text={name} />
        </h1>
        <ServiceState state={state} />
        <span className="grow" />
        <Actions service={service} />
      </div>
      <Why service={service} />
      <dl className="facts">
        <Fact name="Version">{versionText(service)}</Fact>
        <Fact name="Replicas">{replicasText(service)}</Fact>
        <Fact name="Routes">
          {routes.length === 0 ? (
            "None: only the cluster’s clients can call it"
          ) : (
            <Words words={routes} />
          )}
        </Fact>
        {functions.length === 0 ? null : (
          <Fact name="Functions">
            <Words words={functions} />
          </Fact>
        )}
        <Fact name="Owner">
          <Name text={whom(service.by)} />
        </Fact>
      </dl>
    </header>
  );
}

const levels: Readonly<Record<string, string>> = { failed: "level-bad", short: "level-warn" };

/** The reasons leave out what their own verdict says, so the two are taken from one response. */
function Why({ service }: { readonly service: AnyView<"service"> }) {
  const why = useServiceWhy(service.name).data;
  // Advice for then could do harm now.
  const change = service.asOf ? [] : why?.change;
  const { verdict, state } = why ?? service;
  return (
    <section className="service-why" aria-label="Why">
      <p className={`sentence small ${levels[state] ?? ""}`}>
        <Prose text={verdict} />
      </p>
      {why?.reasons.map((text, at) => (
        <p key={at}>
          <Prose text={text} />
        </p>
      ))}
      {change?.map(({ text, command }) => (
        <p key={command} className="row">
          <span className="dim">
            <Prose text={text} />
          </span>{" "}
          <Command text={command} />
        </p>
      ))}
    </section>
  );
}
