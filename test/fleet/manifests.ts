/** Renders the chart and the Compose file with their own tools, which need no Docker engine. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { parseAllDocuments } from "yaml";
import { findConda } from "../tools/find-conda.ts";

export type Env = Readonly<Record<string, string>>;

export const run = promisify(execFile);
export const helm = findConda("helm", "kubernetes-helm");
export const compose = findConda("docker-compose");
export const deployDir = join(import.meta.dirname, "..", "..", "deploy");
export const required = ["image=skein:local", "existingSecret=skein"];
export const withKeda = ["keda.enabled=true", "keda.existingSecret=skein-keda"];

/** Returns the first group of a pattern in a page of the manual. */
function onPage(path: string, pattern: RegExp): string {
  const found = pattern.exec(readFileSync(join(deployDir, "..", path), "utf8"))?.[1];
  if (found === undefined) throw new Error(`${path} does not match ${pattern}`);
  return found;
}

export const onProductionPage = (pattern: RegExp) => onPage("docs/production.md", pattern);
export const onHostingPage = (pattern: RegExp) => onPage("docs/reference/hosting.md", pattern);

export const withDatabase = [onProductionPage(/helm install .* --set (\S+)/)];

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

export interface PodContainer {
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { secretKeyRef?: { key: string }; fieldRef?: { fieldPath: string } };
  }[];
  readonly envFrom?: readonly object[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly securityContext: { readonly readOnlyRootFilesystem?: boolean };
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

/** It has the fields that the tests read, of all kinds. */
export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly replicas?: number;
    readonly template: { readonly spec: { readonly containers: readonly [PodContainer] } };
    readonly ports: readonly { readonly port: number; readonly targetPort: string }[];
    readonly triggers: readonly [{ readonly metadata: { url: string; valueLocation: string } }];
  };
}

export async function runHelm(words: readonly string[], values: readonly string[]) {
  const args = [...words, join(deployDir, "helm", "skein"), ...values.map((one) => `--set=${one}`)];
  return (await run(helm.path ?? "", args, { env: { KUBECONFIG: "/dev/null" } })).stdout;
}

export async function renderChart(values: readonly string[] = []) {
  const text = await runHelm(["template", "skein", "-n", "default"], [...required, ...values]);
  const all = parseAllDocuments(text).map((document) => document.toJS() as Manifest);
  const one = (kind: string, part: string) => {
    const found = all.find((it) => it.kind === kind && it.metadata.name === `skein-${part}`);
    if (!found) throw new Error(`the chart has no ${kind} for the ${part}`);
    return found;
  };
  const container = (part: string) => one("Deployment", part).spec.template.spec.containers[0];
  return { all, one, container };
}

interface ComposeService {
  readonly command: readonly string[];
  readonly environment: Env;
  readonly healthcheck: { readonly test: readonly string[] };
}

export async function renderCompose<
  Name extends string = "postgres" | "master" | "worker" | "gateway",
>(env: Env, file = join(deployDir, "docker", "compose.yaml")) {
  const args = ["-f", file, "--env-file", "/dev/null", "config", "--format", "json"];
  const { stdout } = await run(compose.path ?? "", args, { env });
  return JSON.parse(stdout).services as Record<Name, ComposeService>;
}

/** Resolves a container's variables. Like a kubelet, it refuses a key that the Secret lacks. */
export function variablesOf({ env, envFrom }: PodContainer, secret: Env, ip: string): Env {
  const known: Env = { ...secret, "status.podIP": ip };
  const pairs = env.map(({ name, value, valueFrom: from }) => {
    const found = value ?? known[from?.secretKeyRef?.key ?? from?.fieldRef?.fieldPath ?? ""];
    if (found === undefined) throw new Error(`the Secret has no ${name}`);
    return [name, found];
  });
  return { ...(envFrom && secret), ...Object.fromEntries(pairs) };
}
