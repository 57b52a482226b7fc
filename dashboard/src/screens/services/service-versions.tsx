// The versions that a service keeps, newest first, with their code and settings.

import { Link } from "@tanstack/react-router";
import { whom } from "../../../../src/display/whom.ts";
import type { AnyView, ServiceVersionView } from "../../../../src/client/index.ts";
import { amount, count, duration, shortId } from "../../../../src/text/format.ts";
import { Ago, Card, Name } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { ServiceState } from "../../ui/states.tsx";
import { ReturnTo } from "./service-actions.tsx";

export function Versions({ service }: { readonly service: AnyView<"service"> }) {
  return (
    <Card title="Versions" wide>
      <ol className="versions">
        {service.versions.map((version) => (
          <li key={version.number} aria-label={`v${version.number}`}>
            <div className="head-line">
              <Link to="/jobs/$job" params={{ job: version.job }}>
                <b>v{version.number}</b>
              </Link>
              <ServiceState state={version.state} />
              <span className="dim">
                <Ago at={version.created} /> by <Name text={whom(version.by)} />
              </span>
            </div>
            <Failure version={version} />
            <code dir="auto" title={version.command ?? undefined}>
              {version.command ?? `module ${shortId(version.bundle ?? "")}`}
            </code>
            <p className="note settings">
              {settingsOf(version).map((text) => (
                <span key={text}>{text}</span>
              ))}
            </p>
            {version.env.length === 0 ? null : <p className="note">env {version.env.join(", ")}</p>}
            <ReturnTo service={service} version={version} />
          </li>
        ))}
      </ol>
    </Card>
  );
}

/** A version that people replaced or took back has a reason too, but nothing is wrong with it. */
function Failure({ version: { failure, state } }: { readonly version: ServiceVersionView }) {
  if (failure === null) return null;
  const hasFailed = state === "failed";
  return (
    <p className={hasFailed ? "tone-bad" : "dim"}>
      {hasFailed ? "It did not start" : "Its deploy ended early"}:{" "}
      <bdi>
        <Prose text={failure} />
      </bdi>
      .
    </p>
  );
}

function settingsOf(version: ServiceVersionView): string[] {
  const { amounts, required, preferred } = version.needs;
  const labels = (verb: string, all: Record<string, string>) =>
    Object.entries(all).map(([name, value]) => `${verb} ${name}=${value}`);
  return [
    `concurrency ${count(version.concurrency)}`,
    `timeout ${duration(version.timeoutMs)}`,
    `start ${duration(version.startMs)}`,
    `drain ${duration(version.drainMs)}`,
    ...(version.health === "" ? [] : [`health ${version.health}`]),
    ...(version.stopFirst ? ["stop first"] : []),
    ...Object.entries(amounts).map(([name, n]) => `${name} ${amount(name, n)}`),
    ...labels("requires", required),
    ...labels("prefers", preferred),
  ];
}
