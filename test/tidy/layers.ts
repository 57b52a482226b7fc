// Enforces the layers in ARCHITECTURE.md. Type imports count, because a type is also a dependency.

import { importsOf, resolveFrom, type Import } from "./imports.ts";
import { isTest, layerOf, type Finding, type Rule, type Source } from "./source.ts";

interface Layer {
  /** The other layers that this layer may import. */
  readonly layers: readonly string[];
  /** The packages that it may import. "any" allows every package in package.json. */
  readonly packages: readonly string[] | "any";
  /** Whether it may import Node's own modules. */
  readonly node: boolean;
}

/** Every layer above `core` and `journal` may import these. */
const shared = ["text", "protocol", "values", "options"];

export const layers: Readonly<Record<string, Layer>> = {
  lib: { layers: [], packages: "any", node: true },
  text: { layers: [], packages: [], node: false },
  protocol: { layers: ["text"], packages: ["zod"], node: false },
  values: { layers: ["text", "protocol"], packages: [], node: false },
  options: { layers: ["text", "protocol", "values"], packages: [], node: false },
  display: { layers: ["text", "protocol", "values"], packages: [], node: false },
  hashes: { layers: [], packages: [], node: true },
  locations: { layers: ["lib"], packages: [], node: true },
  core: { layers: ["text", "protocol"], packages: [], node: false },
  journal: { layers: ["lib", "locations"], packages: "any", node: true },
  payloads: { layers: [...shared, "lib"], packages: "any", node: true },
  files: { layers: [...shared, "lib", "locations"], packages: [], node: true },
  autoscaler: { layers: [...shared, "lib"], packages: [], node: false },
  master: {
    layers: [
      ...shared,
      "lib",
      "display",
      "hashes",
      "locations",
      "core",
      "journal",
      "payloads",
      "autoscaler",
    ],
    packages: "any",
    node: true,
  },
  worker: {
    layers: [...shared, "lib", "hashes", "locations", "payloads", "files"],
    packages: "any",
    node: true,
  },
  client: { layers: shared, packages: ["zod"], node: false },
  link: { layers: [...shared, "lib", "client"], packages: ["ws"], node: true },
  gateway: { layers: [...shared, "lib", "client"], packages: [], node: true },
  sdk: {
    layers: [...shared, "lib", "display", "locations", "files", "client", "link"],
    packages: "any",
    node: true,
  },
  producer: { layers: [...shared, "client", "link", "sdk"], packages: [], node: false },
  testing: {
    layers: [
      ...shared,
      "lib",
      "display",
      "hashes",
      "locations",
      "core",
      "journal",
      "payloads",
      "files",
      "master",
      "worker",
      "client",
      "link",
      "gateway",
      "sdk",
      "producer",
    ],
    packages: "any",
    node: true,
  },
  cli: {
    layers: [
      ...shared,
      "lib",
      "display",
      "locations",
      "files",
      "autoscaler",
      "master",
      "worker",
      "client",
      "link",
      "gateway",
      "sdk",
    ],
    packages: "any",
    node: true,
  },
};

const dashboardMayUse = [...shared, "display", "client"];

/** A task's `ctx.skein` is the SDK. No other file of a slot may import it. */
const slotSdk = "src/worker/slots/calls/slot-sdk.ts";

/** `skein/worker` is also an entry point for applications, with `defineTask` and a producer. */
const hosted = { folder: "src/worker/hosted/", layers: ["sdk", "client", "link", "producer"] };

/** The basic modules of `protocol`. They import only each other. */
const words = ["ids", "model", "limits"];
/** The pure modules of `protocol` that the core may import. */
const coreMayUse = [
  ...words,
  "outcome-block",
  "lines",
  "varint",
  "apps/input-keys",
  "apps/permits",
  "apps/undos",
  "compute/memory-max",
  "compute/mixing",
  "compute/process-limit",
  "compute/tools",
  "access/app-scope",
];

export const checkLayers: Rule = (sources) =>
  sources.flatMap((source) => {
    if (/^src\/.*\.ts$/.test(source.path)) return layerFindings(source);
    return source.path.startsWith("dashboard/src/") ? pageFindings(source) : [];
  });

/** The dashboard is an API client, and runs in a browser. */
function pageFindings(source: Source): readonly Finding[] {
  return importsOf(source).flatMap(({ specifier, line }) => {
    const other = layerOf(resolveFrom(source.path, specifier));
    const isNode = specifier.startsWith("node:");
    if (!isNode && (other === undefined || dashboardMayUse.includes(other))) return [];
    const what = `the dashboard may not import ${specifier}: it may use only ${dashboardMayUse.join(", ")}.`;
    const remedy = "ask the API for it.";
    return [{ path: source.path, line, rule: "layers", what, remedy }];
  });
}

function layerFindings(source: Source): readonly Finding[] {
  const name = layerOf(source.path);
  const layer = name === undefined ? undefined : layers[name];
  if (name === undefined || !layer) {
    const what = "this file stands in no layer.";
    const remedy = "move it into a folder of src, or name the layer in test/tidy/layers.ts.";
    return [{ path: source.path, line: 1, rule: "layers", what, remedy }];
  }
  return importsOf(source).flatMap((one) => {
    const what = one.specifier.startsWith(".")
      ? relativeBreach(source.path, name, one)
      : packageBreach(source.path, name, one.specifier);
    const remedy = "see “Who may import whom” in ARCHITECTURE.md; pass it in, or move the code.";
    return what === undefined
      ? []
      : [{ path: source.path, line: one.line, rule: "layers", what, remedy }];
  });
}

function packageBreach(path: string, name: string, specifier: string): string | undefined {
  const layer = layers[name];
  if (!layer || isTest(path) || path.endsWith(".fixture.ts")) return undefined;
  if (specifier.startsWith("node:")) {
    return layer.node ? undefined : `${name} runs anywhere and may not import ${specifier}.`;
  }
  if (layer.packages === "any") return undefined;
  const wordsOnly = name === "protocol" && words.includes(moduleOf(path));
  const allowed = layer.packages.includes(specifier.split("/")[0] ?? "") && !wordsOnly;
  return allowed ? undefined : `${name} may not import the package ${specifier}.`;
}

function relativeBreach(path: string, name: string, one: Import): string | undefined {
  const target = resolveFrom(path, one.specifier);
  const other = layerOf(target);
  if (isTest(path) && !target.startsWith("src/")) return undefined;
  if (other === undefined) return `${name} may not import ${target}, which is outside src.`;
  if (name === "protocol" && words.includes(moduleOf(path)) && !isTest(path)) {
    if (other === name && words.includes(moduleOf(target))) return undefined;
    return `${moduleOf(path)} may import nothing but ${words.join(", ")}, not ${target}.`;
  }
  if (other === name) return undefined;
  if (path === slotSdk && (other === "sdk" || other === "client")) return undefined;
  if (path.startsWith(hosted.folder) && hosted.layers.includes(other)) return undefined;
  if (!layers[name]?.layers.includes(other)) return `${name} may not import ${other} (${target}).`;
  return name === "core" && other === "protocol" ? coreBreach(target, one) : undefined;
}

function coreBreach(target: string, one: Import): string | undefined {
  const module = moduleOf(target);
  if (coreMayUse.includes(module)) return undefined;
  const codeOnly =
    one.typeOnly && one.names.length > 0 && one.names.every((n) => n === "ErrorCode");
  if (module === "errors" && codeOnly) return undefined;
  return `core may import of protocol only ${coreMayUse.join(", ")} and the type ErrorCode.`;
}

/** `src/protocol/ids.ts` → `ids`. The files in the folder of a basic module count as that module. */
function moduleOf(path: string): string {
  const module = path.replace(/^src\/[^/]+\//, "").replace(/\.ts$/, "");
  return words.find((word) => module.startsWith(`${word}/`)) ?? module;
}
