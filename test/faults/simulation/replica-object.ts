import { decodeStateRequest } from '../../../durable-objects/replica/driver/transfer/chunks.ts';
import { Replica } from '../../../durable-objects/replica.ts';
import type { Format } from '../../../src/protocol/storage/commands.ts';
import { PING, PONG } from '../../../src/protocol/wire/watch.ts';
import { Death, Disk, DiskError, type DiskMood } from './disk.ts';
import type { Chain, Network, Place, Reply, Server } from './network.ts';
import type { Observer } from './observer.ts';
import { breakSocket, type SocketEnd } from './sockets.ts';
import { type Stub, stubOf } from './stub.ts';
import { NEXT, PRESENT } from './versions.ts';
import { Actor, Violation, type World } from './world.ts';

/** An object without timers, calls and writes for so long is put to sleep, if the adversary wants it. */
const SLEEPY_MS = 10_000;
const MAX_ALARM_TRIES = 6;
const MAX_DEPTH = 8;
const NEARBY = /^(near\w+|outcome)$/;

/** `storage.kv`, as far as it is durable. A value is durable with the writes before it. */
const keyValues = new WeakMap<Disk, Map<string, unknown>>();

/** One life of the object's code. */
export class Life extends Actor {
  readonly object: ReplicaObject;
  replica: Replica | undefined;
  /** Calls that are being served or waited for. */
  calls = 0;
  /** Position of its newest request in a chain of invocations. */
  depth = 1;
  /** Callers that wait for an answer. */
  readonly waiting = new Set<Reply>();
  /** Connections for many calls, which end with it. */
  readonly connections = new Set<SocketEnd>();
  /** Writes until it dies; undefined: it lives on. */
  fuse: number | undefined;

  constructor(object: ReplicaObject) {
    super(object.name);
    this.object = object;
  }
}

export interface Surroundings {
  world: World;
  network: Network;
  observer: Pick<Observer, 'starting' | 'ended' | 'driverOf'>;
  /** Absent: notifications have no effect. */
  controllers?: { fetch(name: string, url: string): Promise<object> };
  /** The `GUNWALE_CONFIG` binding. */
  config: string;
  /** The `GUNWALE_PLACEMENT` binding. */
  placement: string | undefined;
  /** Whether replicas can open sockets to each other. Otherwise each frame is a call, which may be duplicated or overtaken. */
  peerSockets: boolean;
  /** An object by its name, made when it is first called. */
  at(name: string): ReplicaObject;
  /** Whether a sleepy object is put to sleep. */
  sleepy(): boolean;
  /** Milliseconds by which an alarm comes late, one number for each time that it comes. */
  alarms(): number[];
  /** Whether that may be never. The control loops are then notified without one. */
  losesAlarms?: boolean;
}

/** The platform around one replica: its disk, its lives, its sockets and its alarm. */
export class ReplicaObject implements Server {
  readonly name: string;
  readonly id: number;
  disk: Disk;
  life: Life | undefined;
  /** The version of its code, and whether it has ever been {@link NEXT}. */
  format: Format = PRESENT;
  knewNext = false;
  /** Its disk was lost: it is of no use to its group any more. */
  lost = false;
  /** It has durably erased its own storage. */
  purged = false;
  /** Neither calls nor messages reach it while it is down. */
  down = false;
  isOff = false;
  skew = 0;
  /** What its database reports as its size; undefined: the real one. */
  databaseSize: number | undefined = 0;
  /** Its next start finds the label index invalid, as after a rollback. */
  indexLost = false;
  readonly #around: Surroundings;
  readonly #newDisk: () => Disk;
  #sockets: SocketEnd[] = [];
  #alarmTimer: number | undefined;
  #quietSince = 0;
  #slept = false;
  /** The life that last asked for a chunk of state. */
  #asking: Life | undefined;

  constructor(around: Surroundings, name: string, id: number, mood: DiskMood, path: string | undefined) {
    this.#around = around;
    this.name = name;
    this.id = id;
    this.#newDisk = () => new Disk(around.world, mood, path);
    this.disk = this.#newDisk();
  }

  actor(): Actor | undefined {
    return this.life;
  }

  gate(run: () => void): void {
    this.disk.gate(this.life, run);
  }

  /** How it stands, for the story. */
  describe(): string {
    const { down, life, disk } = this;
    const state = down ? 'down' : life === undefined ? 'not running' : `${life.timers} timers, ${life.calls} calls`;
    return disk.hasUnsynced ? `${state}, unsynced writes` : state;
  }

  /** Its open sockets. */
  sockets(): readonly SocketEnd[] {
    return this.#sockets.filter(({ closed }) => !closed);
  }

  /** Whether its code believes to lead the group. */
  leads(): boolean {
    return this.#around.observer.driverOf(this)?.isLeader === true;
  }

  /** The code dies at its n-th write from now. */
  light(fuse: number): void {
    if (this.life !== undefined) this.life.fuse = fuse;
  }

  /** Restarts it with another version of the code, unless it has that. */
  deploy(format: Format): void {
    if (format === this.format) return;
    this.format = format;
    this.knewNext ||= format === NEXT;
    if (this.life !== undefined) this.crash(`is restarted with level ${format.level}`);
  }

  /** All that it ever wrote is gone. */
  loseDisk(): void {
    this.crash('loses its disk');
    this.lost = true;
    this.disk.destroy();
    this.disk = this.#newDisk();
    this.#alarmTimer = undefined;
  }

  /** Nothing reaches it ever again. */
  switchOff(): void {
    this.crash('is switched off');
    this.isOff = true;
  }

  serve(operation: string, body: Uint8Array, reply: Reply, chain: Chain): void {
    const life = this.#wake();
    if (!operation.startsWith('raft'))
      this.#around.world.tell(() => `${this.name}: is asked ${operation}${life ? '' : ', in vain'}`);
    if (life === undefined) {
      reply.refuse(new Error('not reached'));
      return;
    }
    if (operation.startsWith('state')) this.#noteTransfer(operation, body);
    life.waiting.add(reply);
    this.#run(life, async () => {
      this.#enter(life, chain.depth);
      try {
        const answer = await life.replica!.call(operation, body, chain.header);
        if (NEARBY.test(operation) && answer[0] === 0) this.#around.world.count(`nearby: ${operation}`);
        life.waiting.delete(reply);
        this.disk.gate(life, () => reply.answer(answer));
      } catch (error) {
        this.#around.world.tell(() => `${this.name}: ${operation} breaks: ${String(error)}`);
        life.waiting.delete(reply);
        this.disk.gate(life, () => reply.refuse(error as Error));
      }
    });
  }

  #enter(life: Life, depth: number): void {
    life.depth = depth;
    // A replica counts a Worker's request as two deeper than it is.
    if (depth >= MAX_DEPTH - 2) this.#around.world.count('call depth: near the limit');
    if (depth > MAX_DEPTH) throw new Violation(`call depth: ${this.name} is invocation ${depth} of a chain`);
  }

  /** A peer asks for a chunk of the state; now and then one of the two dies over it. */
  #noteTransfer(operation: string, body: Uint8Array): void {
    const { world, network, at } = this.#around;
    const { from } = decodeStateRequest(body);
    const peer = at(`${this.name.slice(0, this.name.lastIndexOf('/'))}/${operation.split('=')[1]}`);
    world.count('state: chunk');
    if (from.revision > 0 && peer.#asking !== peer.life) world.count('state: transfer goes on where it stopped');
    peer.#asking = peer.life;
    if (!world.chance(network.weather.interruption)) return;
    const victim = world.chance(0.7) ? peer : this;
    world.count('fault: crash in a transfer of state');
    world.after(world.between(0, 5), undefined, () => victim.crash('dies in a transfer of state'));
  }

  /** Opens a socket for a client, for a watch or for calls; the answer has its end, unless the object refuses. */
  upgrade(client: Place, url: string, chain: Chain, receive: (response: Response | undefined) => void): void {
    const life = this.#wake();
    if (life === undefined) {
      receive(undefined);
      return;
    }
    this.#run(life, async () => {
      this.#enter(life, chain.depth);
      const request = { url, headers: { get: () => chain.header }, arrayBuffer: async () => new ArrayBuffer(0) };
      const response = await life.replica!.fetch(request as unknown as Request);
      const end = response.webSocket as unknown as SocketEnd | null;
      if (end !== null) this.#connect(client, end, life, url.endsWith('/calls'));
      this.disk.gate(life, () => receive(response));
    });
  }

  /** Loses the code and what is not durable, `how` being told in the story. */
  crash(how: string): void {
    const { world } = this.#around;
    const lost = this.disk.crash();
    if (lost > 0) world.count('fault: unsynced writes lost');
    const { life } = this;
    world.tell(() => `${this.name}: ${how}; ${lost} unsynced writes are lost`);
    if (this.disk.alarm !== undefined) this.#scheduleAlarm(this.disk.alarm);
    if (life === undefined) return;
    this.#end(life);
    for (const socket of [...this.#sockets.splice(0), ...life.connections]) {
      socket.closed = true;
      breakSocket(socket.other);
    }
    for (const reply of life.waiting) reply.refuse(new Error('the object broke'));
  }

  /** Puts the code to sleep if it has been quiet for long enough; sockets stay open. */
  maybeSleep(): void {
    const { world } = this.#around;
    if (!this.#isIdle) this.#quietSince = world.now;
    else if (world.now - this.#quietSince >= SLEEPY_MS && this.#around.sleepy()) this.evictIfIdle();
  }

  /** Cloudflare waits for 10 s, but nothing may depend on that. */
  evictIfIdle(): void {
    if (!this.#isIdle) return;
    const { world } = this.#around;
    world.count('fault: evicted while quiet');
    if (this.#around.observer.driverOf(this)?.state.unflushed) world.count('fault: evicted before the write-back');
    world.tell(() => `${this.name}: falls asleep with ${this.#sockets.length} sockets`);
    this.#end(this.life!);
    this.#slept = true;
  }

  get #isIdle(): boolean {
    const { life } = this;
    return life !== undefined && life.timers === 0 && life.calls === 0 && !this.disk.hasUnsynced;
  }

  #end(life: Life): void {
    life.alive = false;
    this.life = undefined;
    this.#around.observer.ended(this);
  }

  /** The code, brought to life if need be; undefined while the object is down. */
  #wake(): Life | undefined {
    const { world } = this.#around;
    if (this.down || this.isOff) return undefined;
    if (this.life !== undefined) return this.life;
    const life = new Life(this);
    life.skew = this.skew;
    this.life = life;
    if (this.#slept) world.count('fault: woken');
    this.#slept = false;
    const before = world.current;
    world.current = life;
    try {
      this.#around.observer.starting(this);
      if (this.indexLost) this.disk.loseIndex();
      this.indexLost = false;
      life.replica = new Replica(this.#context(life) as never, this.#environment(life) as never);
      if (this.leads()) world.count('role: leader resumed');
      if (this.leads() && this.#around.observer.driverOf(this)!.isInDoubt) world.count('role: leader resumed in doubt');
    } catch (error) {
      world.tell(() => `${this.name}: does not start: ${String(error)}`);
      if (this.life === life) this.#end(life);
      if (!(error instanceof DiskError || error instanceof Death)) throw error;
      return undefined;
    } finally {
      world.current = before;
    }
    return life;
  }

  /** Runs the object's code. */
  #run(life: Life, work: () => Promise<void> | void): void {
    life.calls++;
    this.#quietSince = this.#around.world.now;
    this.#around.world.as(life, async () => {
      try {
        await work();
      } catch (error) {
        this.#broke(life, error);
      } finally {
        life.calls--;
      }
    });
  }

  #broke(life: Life, error: unknown): void {
    if (!life.alive || error instanceof Death || error instanceof DiskError) return;
    this.#around.world.fail(error);
  }

  /** Ahead of each write: a crash may come here. */
  #beforeWrite(life: Life): void {
    if (!life.alive) throw new Death();
    if (life.fuse === undefined || --life.fuse >= 0) return;
    this.#around.world.count('fault: crash within a write');
    this.crash('dies within a write');
    throw new Death();
  }

  #context(life: Life) {
    const { world } = this.#around;
    const alive = () => {
      if (!life.alive) throw new Death();
    };
    const sql = {
      get databaseSize() {
        return life.object.databaseSize ?? life.object.disk.size;
      },
      exec: (query: string, ...bindings: Parameters<Disk['exec']>[1]) => {
        alive();
        return this.disk.exec(query, bindings, () => this.#beforeWrite(life));
      },
    };
    const durable = keyValues.get(this.disk) ?? new Map<string, unknown>();
    keyValues.set(this.disk, durable);
    const values = new Map(durable);
    const put = (key: string, value: unknown): void => {
      values.set(key, value);
      if (life.alive) this.disk.note(() => void durable.set(key, value));
    };
    const storage = {
      sql,
      kv: { get: (key: string) => values.get(key), put },
      transactionSync: <T>(write: () => T) => {
        alive();
        return this.disk.transaction(write);
      },
      setAlarm: async (at: number) => {
        alive();
        this.disk.setAlarm(at);
        this.#scheduleAlarm(at);
      },
      deleteAlarm: async () => {
        alive();
        this.disk.setAlarm(undefined);
      },
      deleteAll: async () => {
        alive();
        this.disk.deleteAll();
        this.disk.note(() => {
          values.clear();
          durable.clear();
          this.purged = true;
          world.count('storage: replica purged');
        });
        world.tell(() => `${this.name}: is purged`);
        this.#around.observer.ended(this);
      },
      getAlarm: async () => this.disk.alarm ?? null,
      sync: () => new Promise<void>((resolve) => this.disk.gate(life, () => world.after(0, life, resolve))),
    };
    return {
      id: { name: this.name },
      storage,
      getWebSockets: () => this.#sockets.filter(({ closed }) => !closed),
      acceptWebSocket: (end: SocketEnd) => {
        this.#sockets.push(end);
      },
      setWebSocketAutoResponse: () => undefined,
      waitUntil: () => undefined,
      abort: (reason: string) => {
        world.tell(() => `${this.name}: gives up: ${reason}`);
        world.count('fault: replica gave up');
        if (life.alive) this.crash('starts anew');
      },
    };
  }

  #environment(life: Life) {
    const { network, at, world, config, placement, peerSockets } = this.#around;
    const from: Place = {
      name: this.name,
      actor: () => life,
      gate: (run) => this.disk.gate(life, run),
      depth: () => life.depth,
    };
    const stub = (name: string): Stub => {
      if (!life.alive) throw new Death();
      const reached = stubOf(from, at(name), world, network);
      return peerSockets ? reached : { ...reached, fetch: () => Promise.reject(new Error('no socket')) };
    };
    const loops = (name: string) => ({
      fetch: async (url: string) => {
        if (life.depth > 1 && url.includes('/poke') && !(this.#around.losesAlarms && url.includes('poll=')))
          world.fail(new Violation('call depth: the control loops are called outside an alarm'));
        world.count('pokes of the control loops');
        return this.#around.controllers?.fetch(name, url) ?? { headers: { has: () => false } };
      },
    });
    return {
      GUNWALE_CONFIG: config,
      GUNWALE_PLACEMENT: placement,
      REPLICA: { getByName: stub },
      LOOPS: { getByName: loops },
    };
  }

  /** `lasting`: its events go to the code that opened it, which stays in memory for as long. */
  #connect(client: Place, end: SocketEnd, life: Life, lasting: boolean): void {
    const { world, network } = this.#around;
    end.wire = {
      world,
      actor: () => client.actor(),
      gate: (run) => client.gate(run),
      transit: () => network.transit(client, this),
      receive: (data) => end.dispatch('message', { data }),
      closed: (code, reason) => end.dispatch('close', { code, reason }),
    };
    const dialler = client.actor();
    if (dialler instanceof Life) dialler.connections.add(end);
    const server = end.other;
    const wire = {
      world,
      actor: () => undefined,
      gate: (run: () => void) => this.disk.gate(this.life ?? life, run),
      transit: () => network.transit(this, client),
    };
    if (lasting) {
      life.calls++;
      life.connections.add(server);
      const closed = (code: number, reason: string) => {
        if (life.connections.delete(server)) life.calls--;
        this.#run(life, () => server.dispatch('close', { code, reason }));
      };
      server.wire = { ...wire, closed, receive: (data) => this.#run(life, () => server.dispatch('message', { data })) };
      return;
    }
    server.wire = {
      ...wire,
      receive: (data) => this.#receive(server, data),
      closed: () => this.#withReplica((replica) => replica.webSocketClose(server as never)),
    };
  }

  #receive(server: SocketEnd, data: ArrayBuffer | string): void {
    if (server.closed) return;
    if (data === PING) server.send(PONG);
    else this.#withReplica((replica) => replica.webSocketMessage(server as never, data));
  }

  #withReplica(work: (replica: Replica) => Promise<void> | void): void {
    const life = this.#wake();
    if (life !== undefined) this.#run(life, () => work(life.replica!));
  }

  /** An alarm comes at least once; one that fails comes again a few times. */
  #scheduleAlarm(at: number): void {
    const { world, alarms } = this.#around;
    this.#alarmTimer = at;
    const delays = alarms();
    if (delays.length > 1) world.count('fault: alarm duplicated');
    if (delays.length === 0) world.count('fault: alarm lost');
    for (const late of delays) {
      const wait = Math.max(0, at - (world.clock() - (world.current?.skew ?? 0) + this.skew));
      world.after(wait + late, undefined, () => this.#alarm(at, 0));
    }
  }

  #alarm(at: number, tries: number): void {
    const { world } = this.#around;
    if (this.#alarmTimer !== at || tries > MAX_ALARM_TRIES) return;
    const life = this.#wake();
    if (life === undefined) {
      world.after(2_000 * 2 ** tries, undefined, () => this.#alarm(at, tries + 1));
      return;
    }
    world.count('alarms');
    this.disk.alarm = undefined;
    world.tell(() => `${this.name}: alarm`);
    this.#run(life, () => {
      this.#enter(life, 1);
      return life.replica!.alarm();
    });
  }
}
