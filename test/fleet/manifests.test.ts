// The chart and the Compose file, as their own tools and a bare API server of Kubernetes judge them.

import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Agent, request } from "undici";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { certificateFor, fixedServerName, newKey } from "../../src/lib/tls/certificate.ts";
import { version } from "../../src/lib/version.ts";
import { newFolder } from "../../src/master/listening.fixture.ts";
import { endProcess, hasEnded } from "../processes/tools.ts";
import { EtcdCluster } from "../tools/etcd.ts";
import { findConda } from "../tools/find-conda.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { eventually } from "./fleet.ts";
import { compose, deployDir, helm, renderChart, renderCompose } from "./manifests.ts";
import { required, runHelm, withDatabase, withKeda, type Manifest } from "./manifests.ts";

const apiServer = findConda("kube-apiserver", "kubernetes-server");

describe.skipIf(!helm.path)(`the chart (needs helm)${helm.whySkipped}`, () => {
  test("passes helm's lint, and has the package's version", async () => {
    expect(await runHelm(["lint", "--strict"], [...required, ...withKeda])).toContain(
      "0 chart(s) failed",
    );
    expect(readFileSync(join(deployDir, "helm/skein/Chart.yaml"), "utf8")).toContain(
      `appVersion: ${version}\n`,
    );
  });

  test.for([
    ["existingSecret=", "`skein secrets`"],
    ["image=", "deploy/docker/Dockerfile"],
    ["keda.enabled=true", "keda.existingSecret"],
    ["workers.graceSeconds=5m", "without a unit"],
  ] as const)("refuses %s with the remedy", async ([value, remedy]) => {
    await expect(renderChart([value])).rejects.toThrow(remedy);
  });

  test.for([
    ["workers.labels.build=20270105", "build"],
    ["workers.memory=3221225472", "memory"],
    ["workers.amounts.licenses=1000000", "licenses"],
    ["masters.cluster=20270105", "cluster"],
    ["workers.replica=5", "replica"],
    ["worker.replicas=5", "worker"],
  ] as const)("refuses %s, which Helm could round or would ignore", async ([value, key]) => {
    await expect(renderChart([value])).rejects.toThrow(new RegExp(`schema.*${key}`, "s"));
  });

  test("makes no secret, and gives workers and gateways only their own token", async () => {
    const { all, container } = await renderChart();
    expect(new Set(all.map(({ kind }) => kind))).toEqual(
      new Set(["Deployment", "Service", "PodDisruptionBudget"]),
    );
    for (const part of ["worker", "gateway"]) {
      const { env, envFrom } = container(part);
      const keys = env.flatMap(({ valueFrom }) => valueFrom?.secretKeyRef?.key ?? []);
      expect([keys, envFrom]).toEqual([[`SKEIN_${part.toUpperCase()}_TOKEN`], undefined]);
    }
  });

  test("runs only masters with the manual's values, and its notes then use --database", async () => {
    const { all } = await renderChart(withDatabase);
    const running = all.filter(({ spec }) => spec.replicas).map(({ metadata }) => metadata.name);
    expect(running).toEqual(["skein-master"]);
    const commandsWith = async (values: readonly string[]) =>
      (await runHelm(["install", "skein", "--dry-run=client"], values)).match(/^ +kubectl .*/gm);
    expect(await commandsWith(withDatabase)).toEqual(
      Array(3).fill(expect.stringContaining(" --database")),
    );
    expect(await commandsWith(required)).toEqual(
      Array(4).fill(expect.not.stringContaining("--database")),
    );
  });

  test("lets a file replace DATABASE_URL", async () => {
    const file = "masters.env[0].name=DATABASE_URL_FILE,masters.env[0].value=/run/url";
    const { env } = (await renderChart([...withDatabase, file])).container("master");
    expect(env.filter(({ name }) => name === "DATABASE_URL")).toEqual([
      { name: "DATABASE_URL", value: "" },
    ]);
  });

  test("gives workers the team's image and 15 s more than their grace, and leaves their number to KEDA", async () => {
    const { one } = await renderChart([
      "workers.graceSeconds=100",
      "workers.image=shop:7",
      ...withKeda,
    ]);
    const { replicas, template } = one("Deployment", "worker").spec;
    expect(replicas).toBeUndefined();
    expect(template.spec).toMatchObject({
      terminationGracePeriodSeconds: 115,
      enableServiceLinks: false,
      containers: [{ image: "shop:7" }],
    });
  });

  test("mounts a secret as a file in place of its variable", async () => {
    const { one, container } = await renderChart(
      [
        "volumes[0].name=url,masters.volumes[0].secret.secretName=database",
        "pod.volumes[0].name=shm,masters.pod.volumes[0].emptyDir.medium=Memory",
        "volumeMounts[0].name=url,masters.volumeMounts[0].mountPath=/run/database",
        "env[0].name=SKEIN_JOURNAL_FILE,masters.env[0].value=/run/database/url",
        "env[1].name=SKEIN_JOURNAL_CA_FILE,masters.env[1].value=/run/database/ca",
      ].map((value) => `masters.${value}`),
    );
    expect(one("Deployment", "master").spec.template.spec).toMatchObject({
      volumes: [{ name: "data" }, { name: "shm" }, { name: "url" }],
    });
    const { env, volumeMounts } = container("master");
    expect(volumeMounts.map(({ mountPath }) => mountPath)).toEqual(["/data", "/run/database"]);
    expect(env.filter(({ name }) => /^SKEIN_JOURNAL(_CA)?$/.test(name))).toEqual([
      { name: "SKEIN_JOURNAL", value: "" },
      { name: "SKEIN_JOURNAL_CA", value: "" },
    ]);
  });

  test.for([
    ["replicas=2", ["1GiB"]],
    ["resources.requests.memory=1500M", ["1500MB"]],
    ["resources.requests.memory=128Mi", []],
    ["resources.limits.memory=4Gi", []],
    ["env[0].name=SKEIN_MASTER_MEMORY,masters.env[0].value=3GiB", ["3GiB"]],
  ] as const)("with masters.%s, sets the masters' memory to %j", async ([value, sizes]) => {
    const { env } = (await renderChart([`masters.${value}`])).container("master");
    const set = env.filter(({ name }) => name === "SKEIN_MASTER_MEMORY");
    expect(set.map((one) => one.value)).toEqual(sizes);
  });

  test("names the cluster as the production page says", async () => {
    const { env } = (await renderChart(withDatabase)).container("master");
    expect(env).toContainEqual({ name: "SKEIN_CLUSTER", value: "production" });
  });

  test("tells masters and workers that their disks are temporary", async () => {
    const { container } = await renderChart();
    for (const part of ["master", "worker"])
      expect(container(part).env).toContainEqual({ name: "SKEIN_DISK", value: "temporary" });
  });

  test("caps the feature level with a variable, which an older image ignores", async () => {
    const { env } = (await renderChart(["masters.featureLevel=10"])).container("master");
    expect(env).toContainEqual({ name: "SKEIN_FEATURE_LEVEL", value: "10" });
  });

  test("keeps its own security context beside a read-only root, and yields to a given /tmp and HOME", async () => {
    const { container } = await renderChart([
      "workers.securityContext.readOnlyRootFilesystem=true",
      "workers.volumeMounts[0].name=fast,workers.volumeMounts[0].mountPath=/tmp",
      "workers.env[0].name=HOME,workers.env[0].value=/tmp",
    ]);
    const { env, securityContext, volumeMounts } = container("worker");
    expect(securityContext).toMatchObject({ capabilities: { drop: ["ALL"] } });
    expect(volumeMounts.map(({ name }) => name)).toEqual(["data", "fast"]);
    expect(env.filter(({ name }) => name === "HOME")).toEqual([{ name: "HOME", value: "/tmp" }]);
  });

  test("can leave out the workers' probe, which an older image lacks", async () => {
    const { args, readinessProbe } = (await renderChart(["workers.healthPort=0"])).container(
      "worker",
    );
    expect([args.includes("--health-port"), readinessProbe]).toEqual([false, undefined]);
  });

  test("names the workers' devices, and counts them for KEDA", async () => {
    const text = JSON.stringify(
      (await renderChart(["workers.devices.gpu={0,1}", ...withKeda])).all,
    );
    expect(text).toContain('"--device","gpu=0,1"');
    expect(text).toContain("amounts=gpu%3D2");
  });

  test.skipIf(!apiServer.path || !findEtcd())(
    `is accepted by Kubernetes, also as restricted pods (needs etcd)${apiServer.whySkipped}`,
    async () => {
      const post = await startApiServer();
      const labels = { "pod-security.kubernetes.io/warn": "restricted" };
      const namespace = { metadata: { name: "strict", labels } };
      await eventually(async () => (await post("/api/v1/namespaces", namespace)) === "201");
      const create = (one: Manifest) => {
        const group = one.apiVersion === "v1" ? "api" : "apis";
        const path = `/${group}/${one.apiVersion}/namespaces/strict/${one.kind.toLowerCase()}s`;
        const metadata = { ...one.metadata, namespace: "strict" };
        return post(`${path}?fieldValidation=Strict&dryRun=All`, { ...one, metadata });
      };
      const own = [
        "pod.nodeSelector.disk=ssd",
        "disk.sizeLimit=9Gi",
        "env[0].name=A",
        "securityContext.readOnlyRootFilesystem=true",
        "volumes[0].name=shm,workers.volumes[0].emptyDir.medium=Memory",
        "volumeMounts[0].name=shm,workers.volumeMounts[0].mountPath=/dev/shm",
        "args={--slots-max,4}",
      ];
      for (const one of (await renderChart(own.map((value) => `workers.${value}`))).all) {
        // The server takes Services only once it has set up their addresses.
        await expect.poll(() => create(one)).toBe("201");
      }
      for (const one of (await renderChart(withDatabase)).all)
        expect(await create(one)).toBe("201");
      const wrong = await renderChart(["masters.pod.nodeSelektor.a=b", "workers.pod.hostIPC=true"]);
      expect(await create(wrong.one("Deployment", "master"))).toMatch(/^400.*nodeSelektor/);
      expect(await create(wrong.one("Deployment", "worker"))).toContain("violate PodSecurity");
    },
  );
});

test.skipIf(!compose.path)(
  `the Compose file says where its secrets come from (needs docker-compose)${compose.whySkipped}`,
  async () => {
    await expect(renderCompose({ POSTGRES_PASSWORD: "a" })).rejects.toThrow("skein secrets");
  },
);

/** Returns a function that posts an object. Its answer is the status, with any error or warning. */
async function startApiServer() {
  const folder = newFolder();
  const etcd = await EtcdCluster.start({ members: 1 });
  onTestFinished(() => etcd[Symbol.asyncDispose]());
  const [port] = await freePorts(1);
  const key = newKey();
  const ca = certificateFor(key);
  for (const [name, text] of Object.entries({ key, ca, tokens: "test,test,1,system:masters\n" })) {
    writeFileSync(join(folder, name), text);
  }
  const flags = `--etcd-servers=http://${etcd.endpoints[0]} --bind-address=127.0.0.1 --secure-port=${port}
    --advertise-address=127.0.0.1 --endpoint-reconciler-type=none --service-cluster-ip-range=192.0.2.0/24
    --tls-cert-file=ca --tls-private-key-file=key --token-auth-file=tokens --service-account-issuer=test
    --service-account-key-file=ca --service-account-signing-key-file=key`;
  const server = spawn(apiServer.path ?? "", flags.split(/\s+/), { cwd: folder, env: {} });
  onTestFinished(() => endProcess(server, "SIGKILL"));
  let log = "";
  server.stderr.on("data", (text) => (log += String(text)));
  const dispatcher = new Agent({ connect: { ca, servername: fixedServerName } });
  const headers = { authorization: "Bearer test", "content-type": "application/json" };
  return async (path: string, object: object) => {
    if (hasEnded(server)) throw new Error(`kube-apiserver has ended: ${log}`);
    const sent = { dispatcher, method: "POST", headers, body: JSON.stringify(object) };
    const answer = await request(`https://127.0.0.1:${port}${path}`, sent).catch(String);
    if (typeof answer === "string") return answer;
    const text = await answer.body.text();
    const more = answer.statusCode === 201 ? (answer.headers["warning"] ?? "") : text;
    return `${answer.statusCode} ${String(more)}`.trim();
  };
}
