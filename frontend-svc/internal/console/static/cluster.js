// The Cluster page shows the processes, the shards, and the findings of `nodedb cluster explain`.
import {get} from './api.js';
import {h, refill} from './dom.js';
import {number} from './format.js';
import {badge, card, empty, figures, heading, live, note, table} from './widgets.js';

const tones = {critical: 'bad', warning: 'warn', alive: 'good', suspect: 'warn', dead: 'bad'};

export function cluster({signal}) {
  const content = h('div.stack', empty('Loading…'));
  const {state, errors} = live(signal, async () => refill(content, overview(await get('cluster', signal))));
  return [heading('Cluster', state), errors, content];
}

function overview({status, nodes, shards, findings}) {
  const of = (all, good) => [all.filter(good).length, h('small', ` of ${all.length}`)];
  return [
    figures({
      'Processes ready': of(nodes, n => n.ready),
      'Shards with a leader': of(shards, s => s.leader),
      'Largest lag': [number(Math.max(0, ...shards.flatMap(s => Object.values(s.lags ?? {})))), h('small', ' entries')],
      'Metadata leader': status.leader || 'none',
    }),
    findings.map(f => note(tones[f.severity] ?? '', `${f.subject}: ${f.problem}`, f.advice)),
    findings.length === 0 && note('good', 'No problems found.'),
    card('Processes', null, table('Processes',
      ['Name', 'Role', 'Liveness', 'Phase', {name: 'Replicas', numeric: true}, {name: 'Leaders', numeric: true}, 'Address'],
      nodes.map(n => [
        h('strong', n.name), n.role, badge(n.liveness, tones[n.liveness]), phase(n),
        n.replicas, shards.filter(s => s.leader === n.name).length, n.control || '–',
      ]))),
    card('Shards', null, table('Shards', ['Shard', 'Vshards', 'Leader', {name: 'Term', numeric: true}, 'Replicas'],
      shards.map(s => [
        [h('strong', s.id), s.split_into && [' ', badge('splitting', 'warn')]], `${s.first}–${s.last}`,
        s.leader || badge('none', 'bad'), s.term,
        h('div.row', [...new Set([...s.replicas, s.learner])].filter(Boolean).map(name => replica(s, name))),
      ]))),
  ];
}

function phase(n) {
  if (n.error) return h('span', {title: n.error}, badge(n.phase ? 'failed' : 'no response', 'bad'));
  const state = n.draining ? 'draining' : n.decommissioning ? 'decommissioning' : n.ready ? 'ready' : 'not ready';
  if (!n.phase) return n.state;
  return h('div.row', badge(state, state === 'ready' ? 'good' : 'warn'),
    h('span.muted', n.phase, n.waiting && `, waiting for ${n.waiting.join(', ')}`));
}

function replica(shard, name) {
  const lag = shard.lags?.[name];
  if (name === shard.leader) return badge(name, 'good');
  if (name === shard.learner) return badge(`${name} is joining`, 'warn');
  if (name === shard.leaving) return badge(`${name} is leaving`, 'warn');
  if (lag === undefined) return badge(`${name} is unresponsive`, 'bad');
  return badge(lag > 0 ? `${name}, ${number(lag)} behind` : name);
}
