import { describe, expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { Leader } from "./services.fixture.ts";

const noNews = { ok: true, table: null };
const busy = { calls: { "1.0.1": 1 } };

/** The one replica of web is "1.0.1". After `dismiss` it is leaving. */
function serving() {
  const leader = new Leader();
  leader.worker("w1");
  leader.deploy();
  const dismiss = () => leader.set({ replicas: { min: 0, max: 0 } });
  const state = () => {
    leader.settle();
    return leader.replicas()[0]?.state;
  };
  return { leader, dismiss, state };
}

test("a replica has the calls that any gateway has told of, and may have some in a young term", () => {
  const { leader } = serving();
  const work = () => Object.values(leader.term.workAt("1.0.1"));
  expect(work()).toEqual([true, false]);
  leader.clock.pass(limits.gatewayWaitMs);
  expect(work()).toEqual([false, false]);
  leader.gateway().catchUp({ ...busy, progressing: ["1.0.1"] });
  expect(work()).toEqual([true, true]);
  leader.clock.pass(limits.gatewaySilentMs);
  expect(work()).toEqual([true, false]);
});

describe("a leaving replica stops", () => {
  test("at once if no gateway has ever heard of it", () => {
    const { dismiss, state } = serving();
    dismiss();
    expect(state()).toBe("stopping");
  });

  test("when every gateway has confirmed a table without it, and has no call there", () => {
    const { leader, dismiss, state } = serving();
    const [one, two] = [leader.gateway("g1"), leader.gateway("g2")];
    one.catchUp();
    two.catchUp();
    dismiss();
    one.catchUp();
    two.heartbeat();
    expect(state()).toBe("leaving");
    two.heartbeat(busy);
    expect(state()).toBe("leaving");
    two.heartbeat();
    expect(state()).toBe("stopping");
  });

  test("not because of a late heartbeat from before its last call", () => {
    const { leader, dismiss, state } = serving();
    const gateway = leader.gateway();
    gateway.catchUp();
    dismiss();
    gateway.catchUp(busy);
    expect(gateway.heartbeat({ n: 2 })).toEqual(noNews);
    expect(state()).toBe("leaving");
  });

  test("only when a restarted gateway's old process is gone too, and that one stays gone", () => {
    const { leader, dismiss, state } = serving();
    const old = leader.gateway("g1", { state: "stopping" });
    old.catchUp(busy);
    dismiss();
    leader.gateway("g1", { incarnation: "second" }).catchUp();
    expect(state()).toBe("leaving");
    old.heartbeat({ state: "gone", n: 100 });
    expect(state()).toBe("stopping");
    old.heartbeat({ state: "serving", port: 1 });
    expect(leader.term.gateways()).toHaveLength(1);
  });

  test("without a silent gateway's word once that gateway is forgotten", () => {
    const { leader, dismiss, state } = serving();
    leader.gateway().catchUp();
    dismiss();
    leader.clock.pass(limits.gatewayForgottenMs - 1);
    expect(state()).toBe("leaving");
    leader.clock.pass(1_000);
    expect(state()).toBe("stopping");
  });

  test("not before a new leader can know all gateways, if it was ready in an earlier term", () => {
    const { leader, dismiss, state } = serving();
    leader.elect();
    dismiss();
    leader.gateway().catchUp();
    expect(state()).toBe("leaving");
    leader.clock.pass(limits.gatewayForgottenMs - 1);
    expect(state()).toBe("leaving");
    leader.clock.pass(1_000);
    expect(state()).toBe("stopping");
  });
});

describe("a heartbeat that waits", () => {
  function held() {
    const { leader, dismiss } = serving();
    const gateway = leader.gateway();
    gateway.catchUp();
    gateway.answers.length = 0;
    expect(gateway.heartbeat({}, 60_000)).toBeUndefined();
    return { leader, dismiss, gateway };
  }

  test("gets the next table as soon as there is one", () => {
    const { dismiss, gateway } = held();
    dismiss();
    expect(gateway.answers).toMatchObject([{ table: { services: [{ replicas: [] }] } }]);
  });

  test("is answered before its gateway would look silent", () => {
    const { leader, gateway } = held();
    leader.clock.pass(limits.gatewayBeatMs);
    expect(gateway.answers).toEqual([noNews]);
  });

  test("is answered when its gateway speaks again, so that heartbeats do not pile up", () => {
    const { leader, gateway } = held();
    gateway.heartbeat({}, 60_000);
    expect(gateway.answers).toEqual([noNews]);
    leader.clock.pass(60_000);
    expect(gateway.answers).toEqual([noNews, noNews]);
  });

  test("is sent to the next leader when the term ends", () => {
    const { leader, gateway } = held();
    leader.services.deposed();
    expect(gateway.answers).toMatchObject([{ ok: false, code: "not_leading" }]);
  });
});

test("a heartbeat whose answer was lost gets the table again", () => {
  const gateway = serving().leader.gateway();
  const first = gateway.heartbeat({ n: 1, have: 0, journalId: null });
  expect(first).toMatchObject({ table: { key: "the key" } });
  expect(gateway.heartbeat({ n: 1, have: 0, journalId: null })).toEqual(first);
});

describe("a gateway that has seen more than the leader", () => {
  const ahead = { journalId: "test", have: 9_999 };

  test("gets a rewound table, and has confirmed nothing until it has that one", () => {
    const { leader, dismiss, state } = serving();
    const gateway = leader.gateway();
    expect(gateway.heartbeat(ahead)).toMatchObject({ table: { rewound: true } });
    dismiss();
    gateway.heartbeat(ahead);
    expect(state()).toBe("leaving");
    gateway.catchUp();
    expect(state()).toBe("stopping");
  });

  test("gets none from a leader that was deposed without noticing, or that cannot tell", () => {
    const { leader } = serving();
    leader.headTerm = 2;
    expect(leader.gateway().heartbeat(ahead)).toMatchObject({ code: "not_leading" });
    leader.headTerm = new Error("no answer");
    expect(leader.gateway("g2").heartbeat(ahead)).toMatchObject({ code: "stalled" });
  });

  test("gets the table although its own has the same index, which another history may have given it", () => {
    const { leader } = serving();
    const same = { journalId: "test", have: leader.term.tableIndex };
    expect(leader.gateway().heartbeat(same)).toMatchObject({ table: { index: same.have } });
  });

  test("gets the newest table again if a late rewound one has replaced it", () => {
    const { leader, dismiss } = serving();
    const gateway = leader.gateway();
    const { index: older } = gateway.catchUp();
    dismiss();
    const { index } = gateway.catchUp(busy);
    expect(gateway.heartbeat({ have: older })).toMatchObject({ table: { index } });
  });

  test("of another journal gets an ordinary table", () => {
    const { leader } = serving();
    leader.headTerm = new Error("must not be asked");
    const answer = leader.gateway().heartbeat({ ...ahead, journalId: "before the restore" });
    expect(answer).toMatchObject({ table: { journalId: "test" } });
    expect(answer).not.toHaveProperty("table.rewound");
  });
});

describe("the list of gateways", () => {
  test("has live ones first, and none that stops or whose address another one has taken", () => {
    const { leader } = serving();
    leader.gateway("killed", { port: 1 }).catchUp();
    leader.gateway("silent", { port: 2 }).catchUp();
    leader.clock.pass(limits.gatewaySilentMs);
    leader.gateway("stops", { port: 3, state: "stopping" }).catchUp();
    leader.gateway("new", { port: 4 }).heartbeat();
    leader.gateway("restarted", { port: 1 }).catchUp();
    expect(leader.term.gateways().map(({ id, upToDate }) => [id, upToDate])).toEqual([
      ["restarted", true],
      ["new", false],
      ["silent", true],
    ]);
  });

  test("is bounded, and only a gateway that is gone makes room", () => {
    const { leader } = serving();
    const all = Array.from({ length: limits.gatewaysMax }, (_, i) => leader.gateway(`g${i}`));
    for (const gateway of all) gateway.heartbeat();
    const late = leader.gateway("late");
    expect(late.heartbeat()).toMatchObject({ code: "overloaded" });
    all[7]?.heartbeat({ state: "gone" });
    expect(late.heartbeat()).toMatchObject({ ok: true });
  });

  test("is said to be empty only after gateways have had time to find a new leader", () => {
    const { leader } = serving();
    expect(leader.term.lacksGateway).toBe(false);
    leader.clock.pass(limits.gatewaySilentMs);
    expect(leader.term.lacksGateway).toBe(true);
    leader.gateway().heartbeat();
    expect(leader.term.lacksGateway).toBe(false);
  });
});

test("a deploy does not wait for a gateway that is silent or stopping", () => {
  const { leader } = serving();
  leader.gateway("g1").heartbeat();
  expect(leader.term.haveTable(leader.term.tableIndex)).toBe(false);
  leader.clock.pass(limits.gatewaySilentMs);
  leader.gateway("g2", { state: "stopping" }).heartbeat();
  expect(leader.term.haveTable(leader.term.tableIndex)).toBe(true);
});
