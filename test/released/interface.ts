/** Describes the CLI and the HTTP API with one fact per line, so that versions can be compared. */
import type { Command } from "commander";
import { fakeIo } from "../../src/cli/fakes.fixture.ts";

type Json = Readonly<Record<string, unknown>>;

export interface Interface {
  /** The available commands, flags, codes, routes and fields. The next version must keep every line. */
  readonly offers: readonly string[];
  /** The required parameters and fields. It must not add any to existing routes. */
  readonly asks: readonly string[];
}

/** Imports the module with this name from a layer of some version. */
type Load = (layer: string, name: string) => Promise<unknown>;

/** What `interfaceOf` needs. It is the same in both versions. */
type Modules = typeof import("../../src/cli/invocation/cli.ts") &
  typeof import("../../src/cli/program.ts") &
  typeof import("../../src/cli/process/exit-codes.ts") &
  typeof import("../../src/protocol/errors.ts") &
  typeof import("../../src/master/api/http/openapi.ts");

export async function interfaceOf(load: Load): Promise<Interface> {
  const ofCli = ["cli", "program", "exit-codes"].map((name) => load("cli", name));
  const all = await Promise.all([...ofCli, load("protocol", "errors"), load("master", "openapi")]);
  const { Cli, wholeProgram, exitCodes, errorKinds, openApi } = Object.assign(
    {},
    ...all,
  ) as Modules;
  const flags = { noColor: true, ascii: false, debug: false };
  const commands = commandLines(await wholeProgram(new Cli(fakeIo(), flags)));
  const codes = Object.entries(exitCodes).map(([name, code]) => `exit code ${code} ${name}`);
  const errors = Object.entries(errorKinds).map(([name, { status, exit, retryable }]) => {
    const again = `${retryable ? "may" : "may not"} be tried again`;
    return `error ${name}: HTTP ${status}, exit code ${exit}, ${again}`;
  });
  const { offers, asks } = routeLines(openApi("0.0.0"));
  return { offers: [...commands, ...codes, ...errors, ...offers], asks };
}

/**
 * Lists a command and its subcommands with their arguments and flags, such as `skein job list --filter
 * VALUE`.
 */
function commandLines(command: Command, path = command.name()): string[] {
  const { registeredArguments, options, commands } = command;
  const words = registeredArguments.map((one) => `${path} argument ${one.name()}`);
  const flags = options.flatMap(({ short, long, required, optional, defaultValue }) => {
    const value = required ? " VALUE" : optional ? " [VALUE]" : "";
    const names = [short, long].filter((name) => name !== undefined && name !== null);
    const standard = JSON.stringify(defaultValue) as string | undefined;
    return [
      ...names.map((name) => `${path} ${name}${value}`),
      ...(standard === undefined ? [] : [`${path} ${long ?? ""} is ${standard} unless given`]),
    ];
  });
  const below = commands.flatMap((one) =>
    [one.name(), ...one.aliases()].flatMap((name) => commandLines(one, `${path} ${name}`)),
  );
  return [path, ...words, ...flags, ...below];
}

/** Lists the routes with every field of their requests and responses. */
function routeLines(openapi: Json): Interface {
  const offers: string[] = [];
  const asks: string[] = [];
  for (const [path, methods] of Object.entries(openapi["paths"] as Record<string, Json>)) {
    for (const [method, given] of Object.entries(methods)) {
      const operation = given as Operation;
      const route = `${method.toUpperCase()} ${path}`;
      offers.push(route);
      for (const { name, schema, required } of operation.parameters ?? []) {
        offers.push(...fields(schema, `${route} ?${name}`, true));
        if (required) asks.push(`${route} ?${name}`);
      }
      const bodies = [["takes", operation.requestBody] as const];
      const answers = Object.entries(operation.responses ?? {});
      for (const [what, { content = {} } = {}] of [...bodies, ...answers]) {
        for (const [type, { schema }] of Object.entries(content)) {
          const place = `${route} ${what} ${type}`;
          const isInput = what === "takes";
          offers.push(place, ...fields(schema, place, isInput));
          if (isInput) asks.push(...requiredIn(schema, place));
        }
      }
    }
  }
  return { offers: [...new Set(offers)], asks: [...new Set(asks)] };
}

interface Operation {
  readonly parameters?: readonly { name: string; schema?: Schema; required?: boolean }[];
  readonly requestBody?: Body;
  readonly responses?: Readonly<Record<string, Body>>;
}
interface Body {
  readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>;
}
interface Schema {
  readonly type?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
}

function fields(schema: Schema | undefined, place: string, isInput: boolean): string[] {
  if (!schema) return [];
  const { type, properties = {}, additionalProperties, items, anyOf = [], oneOf = [] } = schema;
  const lines = type === undefined ? [] : [`${place} is ${type}`];
  // Only request values are listed, because they must stay valid. Responses may gain new values.
  const values = schema.enum ?? (schema.const === undefined ? [] : [schema.const]);
  if (isInput) lines.push(...values.map((value) => `${place} may be ${JSON.stringify(value)}`));
  if (isInput && schema.default !== undefined) {
    lines.push(`${place} is ${JSON.stringify(schema.default)} unless given`);
  }
  const inner = Object.entries(properties).flatMap(([name, one]) =>
    fields(one, `${place} .${name}`, isInput),
  );
  const any = typeof additionalProperties === "object" ? additionalProperties : undefined;
  const others = [...fields(any, `${place} .*`, isInput), ...fields(items, `${place} []`, isInput)];
  return [
    ...lines,
    ...inner,
    ...others,
    ...[...anyOf, ...oneOf].flatMap((one) => fields(one, place, isInput)),
  ];
}

function requiredIn(schema: Schema | undefined, place: string): string[] {
  if (!schema) return [];
  const own = (schema.required ?? []).map((name) => `${place} .${name}`);
  const inner = Object.entries(schema.properties ?? {}).flatMap(([name, one]) =>
    requiredIn(one, `${place} .${name}`),
  );
  const choices = [...(schema.anyOf ?? []), ...(schema.oneOf ?? [])];
  return [...own, ...inner, ...choices.flatMap((one) => requiredIn(one, place))];
}
