/** What `--help` shows of the commands whose whole help is long. Each page fits 40 lines of 80 columns. */

export interface Page {
  usage?: string;
  /** In place of the command's description. */
  about?: string;
  /** By title: commands or flags, with short descriptions. */
  sections: Record<string, Record<string, string>>;
}

export const RUN_USAGE = 'gunwale run [flags of start] -- COMMAND [ARGUMENT...]';

export const RUN_ABOUT = `Starts a cluster on a free port, runs COMMAND with KUBECONFIG set, removes the
cluster, and exits with COMMAND's code. That is 127 if COMMAND is not found, and
126 if it cannot be executed. Workloads that are not ready by then are listed on
standard error, with their causes.

  gunwale run --simulated-nodes 3 -- helm install web ./chart --wait`;

const CONTEXT = {
  '--add-context': 'add it to your kubeconfig, and switch',
  '--context-name': "the context's name (gunwale-CLUSTER)",
};

const WORKLOADS = {
  '--nodes': 'nodes that run real containers',
  '--simulated-nodes': 'nodes whose pods are Ready, but never run',
  '--ingress': 'serve Ingresses; private needs a link',
  '--gateway-api': 'create the CRDs for HTTPRoutes',
};

const API = {
  '--kubernetes-version': 'the Kubernetes release',
};

const SERVER = {
  Workloads: { ...WORKLOADS, '--strict-simulation': 'block simulated pods that could not start' },
  Kubernetes: { ...API, '--feature-gates': 'features to switch' },
};

const MANAGEMENT = {
  '--dry-run': 'only check the request',
  '--no-wait': 'return once the request is accepted',
  '--output': 'print the Cluster as json or yaml',
  '--data': "the deployment's data folder (.gunwale)",
  '--kubeconfig': "an operator's or owner's kubeconfig instead",
};

const TTL = { '--ttl': 'delete it this long after its creation' };

export const EVERYDAY: Readonly<Record<string, Page>> = {
  gunwale: {
    usage: 'gunwale COMMAND [--help]\n       gunwale --version',
    sections: {
      'Run on this machine': {
        start: 'run a cluster until Ctrl-C',
        run: 'run a command against a throwaway cluster',
      },
      'Use clusters': {
        cluster: 'create, check and delete clusters, and get their kubeconfigs',
        context: 'list and remove the contexts that --add-context has added',
        console: 'open the web console',
        image: 'load images into container nodes',
      },
      'Deploy to Cloudflare': {
        login: 'log in to Cloudflare',
        deploy: 'create or upgrade a deployment',
        doctor: 'check a running cluster from outside',
        destroy: 'delete a deployment with all of its clusters',
      },
    },
  },
  'gunwale start': {
    usage: 'gunwale start [flags]\n       npm start -- [flags]',
    about: "Runs a cluster on this machine until Ctrl-C. It takes kube-apiserver's flags.",
    sections: {
      Server: {
        '--port': 'port to serve on; 0 picks one (6443)',
        '--data': 'data folder (.gunwale)',
        ...CONTEXT,
        '--dry-run': 'check the flags and exit',
      },
      ...SERVER,
    },
  },
  'gunwale run': { usage: RUN_USAGE, about: RUN_ABOUT, sections: SERVER },
  'gunwale cluster': {
    sections: {
      'Create and change': {
        create: 'create a cluster, empty or as a copy',
        update: "change a cluster's version, settings, limits or expiry",
        delete: 'delete clusters',
      },
      Inspect: {
        list: 'list the clusters',
        get: 'show one cluster',
        check: 'list its URLs, and what is not ready with the causes',
      },
      Use: {
        kubeconfig: 'print a kubeconfig, or add a context to yours',
        link: 'print a link that opens a private application',
      },
    },
  },
  'gunwale cluster create': {
    sections: {
      Cluster: { ...API, ...TTL, ...CONTEXT },
      Copy: {
        '--from': 'another cluster of this deployment',
        '--from-snapshot': 'a snapshot',
        '--from-kubeconfig': 'a live Kubernetes cluster',
      },
      Workloads: WORKLOADS,
      Command: MANAGEMENT,
    },
  },
  'gunwale cluster update': {
    sections: {
      Cluster: {
        ...API,
        ...TTL,
        '--no-ttl': 'never expire',
        '--deletion-protection': 'refuse deletion, a TTL and a restore',
      },
      Workloads: WORKLOADS,
      Command: { '--yes': 'do not ask for confirmation', ...MANAGEMENT },
    },
  },
  'gunwale deploy': {
    sections: {
      Worker: {
        '--name': 'name of the Worker (gunwale)',
        '--account-id': 'Cloudflare account, if the login has several',
        '--domain': 'serve on this custom domain',
        '--ingress-domain': 'serve Ingresses below this domain',
        '--snapshot-bucket': 'R2 bucket for scheduled snapshots',
      },
      Cluster: { ...API, '--locations': "location hints, the leader's first", ...CONTEXT },
      Command: {
        '--dry-run': 'check and bundle; change nothing',
        '--yes': 'do not ask for confirmation',
        '--data': 'folder for keys and kubeconfigs (.gunwale)',
      },
    },
  },
};
