import { expect, it } from "vitest";
import type { Amounts } from "../../../protocol/model.ts";
import { gangEnvironment } from "./environment.ts";

const round = { secret: "00", port: 21_500, hosts: ["a", "a", "b", "a"], workers: [1, 1, 2, 3] };

function places(amounts: Amounts): string[] {
  return round.hosts.map((_, task) => {
    const env = gangEnvironment({ ...round, amounts }, { job: "j", task, attempt: 1 });
    return `${env["LOCAL_RANK"]}/${env["LOCAL_WORLD_SIZE"]} ${env["GROUP_RANK"]}/${env["GROUP_WORLD_SIZE"]}`;
  });
}

it("local ranks count the members on one machine", () => {
  expect(places({ cpu: 1_000 })).toEqual(["0/3 0/2", "1/3 0/2", "0/1 1/2", "2/3 0/2"]);
});

it("with GPUs they count by worker, because each worker numbers its GPUs from 0", () => {
  expect(places({ gpu: 1_000 })).toEqual(["0/2 0/3", "1/2 0/3", "0/1 1/3", "0/1 2/3"]);
});

it("every member is told where rank 0 listens, and never the secret", () => {
  const secret = "5ec2e7";
  const env = gangEnvironment(
    { ...round, secret, amounts: { cpu: 2_500 }, attemptsMax: 5 },
    { job: "j", task: 2, attempt: 3 },
  );
  expect(env).toMatchObject({
    RANK: "2",
    WORLD_SIZE: "4",
    MASTER_ADDR: "a",
    MASTER_PORT: "21500",
    TORCHELASTIC_RESTART_COUNT: "2",
    TORCHELASTIC_MAX_RESTARTS: "4",
    ROLE_NAME: "default",
    OMP_NUM_THREADS: "2",
    SKEIN_GANG_HOSTS: "a,a,b,a",
  });
  expect(JSON.stringify(env)).not.toContain(secret);
});
