// The variables of a command in a gang. They have the names and meanings that torchrun gives them (R4).

import type { Labels } from "../../../protocol/model.ts";
import { fullCpus } from "../common/kept-environment.ts";
import type { SlotRound } from "../common/wire.ts";
import { isOnOneMachine } from "./addresses.ts";
import { loopback } from "./gang.ts";

export interface MemberIdentity {
  readonly job: string;
  /** The rank. */
  readonly task: number;
  readonly attempt: number;
}

export function gangEnvironment(round: SlotRound, { job, task, attempt }: MemberIdentity): Labels {
  const hosts = isOnOneMachine(round) ? round.hosts.map(() => loopback) : round.hosts;
  const nodes = nodesOf(round);
  const own = nodes[task];
  const distinct = [...new Set(nodes)];
  const variables = {
    RANK: task,
    WORLD_SIZE: hosts.length,
    LOCAL_RANK: nodes.slice(0, task).filter((node) => node === own).length,
    LOCAL_WORLD_SIZE: nodes.filter((node) => node === own).length,
    GROUP_RANK: distinct.findIndex((node) => node === own),
    GROUP_WORLD_SIZE: distinct.length,
    ROLE_NAME: "default",
    ROLE_RANK: task,
    ROLE_WORLD_SIZE: hosts.length,
    MASTER_ADDR: hosts[0],
    MASTER_PORT: round.port,
    TORCHELASTIC_RESTART_COUNT: attempt - 1,
    // Rounds that failed through no member's fault do not use an attempt, so the restarts may exceed `attemptsMax`.
    TORCHELASTIC_MAX_RESTARTS: Math.max(attempt, round.attemptsMax ?? 1) - 1,
    // No agent of torchrun listens at MASTER_PORT, so rank 0 must.
    TORCHELASTIC_USE_AGENT_STORE: "False",
    TORCH_NCCL_ASYNC_ERROR_HANDLING: 1,
    // Libraries take this as the sign that they must not start the other ranks themselves.
    TORCHELASTIC_RUN_ID: job,
    // Otherwise each member would start a thread for every processor of its machine.
    OMP_NUM_THREADS: fullCpus(round.amounts),
    SKEIN_GANG_HOSTS: hosts.join(","),
  };
  return Object.fromEntries(Object.entries(variables).map(([name, value]) => [name, `${value}`]));
}

/**
 * What torchrun calls a node is a machine. But programs use `LOCAL_RANK` as the number of their GPU, and a
 * worker's commands see only that worker's GPUs, numbered from 0. So with GPUs, each worker is a node.
 */
function nodesOf({ amounts, hosts, workers }: SlotRound): readonly (string | number)[] {
  return (amounts["gpu"] ?? 0) > 0 ? (workers ?? hosts) : hosts;
}
