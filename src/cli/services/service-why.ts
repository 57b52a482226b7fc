// Prints the explanation for `skein why SERVICE`.

import type { AnyView } from "../../client/index.ts";
import type { ServiceVersionView } from "../../protocol/services/service-views.ts";
import type { Cli, Reader } from "../invocation/cli.ts";
import { fromLeader } from "../connection/connection.ts";
import { adviceText, linesOf } from "../text/wrap.ts";
import { blameSchedule } from "./schedule-instead.ts";
import { keptVersion, type ServiceName } from "./service-name.ts";
import { replicaTable } from "./service-text.ts";

export async function showServiceWhy(
  client: Reader,
  name: ServiceName,
  { json }: { readonly json?: boolean | undefined },
  cli: Cli,
): Promise<void> {
  const style = cli.out;
  const [why, service] = await Promise.all([
    fromLeader(cli, (call) => client.serviceWhy(name.service, call)),
    fromLeader(cli, (call) => client.service(name.service, call)),
  ]).catch((error: unknown) => blameSchedule(error, client, name.service, cli));
  const version = name.version === undefined ? undefined : keptVersion(service, name.version);
  if (json) return cli.json({ ...why, ...(version && { version }) });
  const replicas = service.replicaList.filter(
    (one) =>
      one.version === (name.version ?? one.version) && one.task === (name.replica ?? one.task),
  );
  // Replicas that are simply ready explain nothing, unless they were asked about.
  const isAsked = name.version !== undefined || name.replica !== undefined;
  const relevant = replicas.filter((one) => isAsked || one.state !== "ready" || one.ends > 0);
  const parts = [
    version ? linesOf(versionSentence(service, version), style) : "",
    [why.verdict, ...why.reasons].map((text) => linesOf(text, style)).join(""),
    replicaTable(relevant, cli),
    why.change.map((one) => adviceText(one, style)).join(""),
  ];
  cli.print(parts.filter((part) => part !== "").join("\n"));
}

function versionSentence({ name }: AnyView<"service">, version: ServiceVersionView): string {
  const { number, failure } = version;
  const output = `Its output: \`skein logs ${name} --version ${number}\``;
  const is = {
    current: "is the current version.",
    next: "is the most recently deployed version.",
    old: `is retained for rollback${failure === null ? "" : `: ${failure}`}.`,
    failed: `did not start: ${failure ?? "the reason is unknown"}. ${output}`,
  };
  return `v${number} ${is[version.state]}`;
}
