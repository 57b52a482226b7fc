// skein call FUNCTION [INPUT], skein call SERVICE /PATH [BODY]: makes one call, and prints its result.

import type { Command } from "commander";
import type { Client } from "../../../client/index.ts";
import { toPlain } from "../../../values/decode.ts";
import { fitsStack } from "../../../text/exact-json.ts";
import { encodeValue } from "../../../values/encode.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { callWithJson, limitOf } from "../../../sdk/services/call.ts";
import { fetchService } from "../../../sdk/services/fetch.ts";
import type { GatewayCalls } from "../../../sdk/services/gateway-calls.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import { parses } from "../../inputs/json-values.ts";
import { functionInput } from "../../inputs/one-input.ts";
import type { Cli } from "../../invocation/cli.ts";
import {
  clusterOptions,
  collected,
  described,
  encodingFlag,
  jsonOption,
} from "../../invocation/options.ts";
import { exitCodes } from "../../process/exit-codes.ts";
import { writeRecord } from "../../task-output/follow-task.ts";
import { usageError } from "../../text/errors.ts";

interface CallFlags extends ClusterOptions {
  readonly method?: string;
  readonly header?: readonly string[];
  readonly timeout?: string;
  readonly encoding?: string;
}

const about = `Call a function or a service once, and print the result.

Non-JSON input is sent as a string. "-" reads the input or body from stdin.
A request is a GET, or a POST if it has a body. A 4xx or 5xx status exits with 1.`;

export function defineCall(call: Command, cli: Cli): void {
  described(call, about, [
    "skein call square 12",
    `skein call resize '{"width": 640}'`,
    "skein call web '/users?page=2'",
    `skein call web /users '{"name": "Ana"}'`,
    "skein call web /photos/1 - -X PUT -H 'Content-Type: image/png' < 1.png",
  ]);
  call
    .usage("[options] <function> [input]\n       skein call [options] <service> </path> [body]")
    .argument("<function|service>")
    .argument("[input]", "function input, or request /path")
    .argument("[body]", "request body")
    .option("-X, --method <method>", "request method")
    .option("-H, --header <field>", "request header, as 'Name: value'; may be repeated", collected)
    .option(...encodingFlag)
    .option("--timeout <time>", "timeout for the entire call: 2s, 1m");
  clusterOptions(jsonOption(call)).action(
    async (name: string, input: string | undefined, body: string | undefined, flags: CallFlags) => {
      const path = input?.startsWith("/") ? input : undefined;
      if (path === undefined && (body ?? flags.method ?? flags.header) !== undefined) {
        throw usageError(
          "A function accepts a single input, without a method or headers.",
          `Quote an input that has spaces. A request needs a path: \`skein call ${name} /PATH\``,
        );
      }
      if (path !== undefined && flags.encoding !== undefined) {
        const hint = "Omit it. A request's body is sent unchanged.";
        throw usageError("--encoding applies only to a function's input.", hint);
      }
      const { GatewayCalls } = await import("../../../sdk/services/gateway-calls.ts");
      const client = await cli.client(flags);
      const gateways = new GatewayCalls(client, false);
      try {
        if (path === undefined) await printResult(gateways, { name, input }, flags, cli);
        else await printResponse(gateways, { name, path, body }, flags, cli);
      } catch (error) {
        throw path === undefined ? await explained(error, name, client) : error;
      } finally {
        await gateways.close();
      }
    },
  );
}

async function printResult(
  gateways: GatewayCalls,
  { name, input = "null" }: { readonly name: string; readonly input: string | undefined },
  { timeout, json, encoding }: CallFlags,
  cli: Cli,
): Promise<void> {
  const value = await functionInput(input, cli, encoding);
  const options = { timeout, signal: cli.io.signal };
  const result = await callWithJson(
    gateways,
    { name, isRepeatable: false },
    encodeValue(value),
    options,
  );
  const plain = result === "" ? "null" : toPlain(result);
  if (json) cli.json({ result: fitsStack(plain) ? JSON.parse(plain) : plain });
  else cli.print(`${plain}\n`);
}

/** Explains two common mistakes: calling a service without a path, and giving its name instead of a function's. */
async function explained(error: unknown, name: string, client: Client): Promise<unknown> {
  if (!(error instanceof SkeinError) || error.code !== "unknown_service") return error;
  // Without a master's answer, the gateway's error is good enough.
  const service = await client.service(name, { retryMs: 0 }).catch(() => undefined);
  if (!service) return error;
  const has =
    service.functions.length > 0 ? `Its functions are ${service.functions.join(", ")}. ` : "";
  const hint = `${has}A request needs a path: \`skein call ${name} /\``;
  return new SkeinError(error.code, `${name} is a service, not a function.`, { hint });
}

async function printResponse(
  gateways: GatewayCalls,
  {
    name,
    path,
    body,
  }: { readonly name: string; readonly path: string; readonly body: string | undefined },
  flags: CallFlags,
  cli: Cli,
): Promise<void> {
  const request = requestOf(body, flags, cli);
  const limit = limitOf(name, { timeout: flags.timeout, signal: cli.io.signal });
  try {
    const response = await fetchService(gateways, name, path, {
      ...request,
      signal: limit?.signal ?? null,
    });
    const { status, headers } = response;
    if (status >= 400) cli.exitCode = exitCodes.failed;
    if (flags.json) {
      return cli.json({
        status,
        headers: Object.fromEntries(headers),
        body: await response.text(),
      });
    }
    let last = 0x0a;
    for await (const bytes of response.body ?? []) {
      await writeRecord({ stream: "stdout", bytes }, cli);
      last = bytes.at(-1) ?? last;
    }
    // A pipe gets the exact bytes, and a terminal gets its prompt on a new line.
    if (last !== 0x0a && cli.io.stdout.isTTY) cli.print("\n");
    const to = headers.has("location") ? `, redirecting to ${headers.get("location")}` : "";
    if (status >= 300) cli.say(`${name} responded with status ${status}${to}.`);
  } finally {
    limit?.end();
  }
}

function requestOf(body: string | undefined, { header = [], method: given }: CallFlags, cli: Cli) {
  const method = given?.toUpperCase() ?? (body === undefined ? "GET" : "POST");
  const headers = new Headers();
  for (const field of header) {
    const [, name, value = ""] = /^([\w!#$%&'*+.^`|~-]+):([\t -~]*)$/.exec(field) ?? [];
    if (name === undefined)
      throw usageError("--header is not valid.", "Write 'Name: value', in ASCII.");
    headers.append(name, value);
  }
  if (!/^[A-Z-]+$/.test(method) || ["CONNECT", "TRACE", "TRACK"].includes(method)) {
    throw usageError(
      `--method: ${method} is not supported.`,
      "Use a method such as PUT or DELETE.",
    );
  }
  if (body === undefined) return { method, headers };
  if (method === "GET" || method === "HEAD") {
    throw usageError(`A ${method} request cannot have a body.`, "Omit the body or --method.");
  }
  if (parses(body) && !headers.has("content-type")) headers.set("content-type", "application/json");
  // The real stdin yields only bytes.
  return {
    method,
    headers,
    body: body === "-" ? (cli.io.stdin as AsyncIterable<Uint8Array>) : body,
  };
}
