import { request, send, toAPIError } from '../../api/client';
import { sameFields } from '../../api/sameFields';
import { settings } from '../../app/settings';
import { confirmAction } from '../../components/Dialog';
import { readFromPrimary, replaceEntry, type Entry } from '../config/entries';
import { intentionsPath, type Intention, type Rule } from './intentions';

interface IntentionsEntry extends Entry {
  Sources: (Rule & { Name: string; Peer?: string; LegacyID?: string })[] | null;
}

const Kind = 'service-intentions';

const ruleOf = ({ Action, Permissions, Description }: Rule) => ({ Action, Permissions, Description });

const exactParams = (i: Intention) => ({
  source: i.SourcePeer ? `peer:${i.SourcePeer}/${i.SourceName}` : i.SourceName,
  destination: i.DestinationName,
});

/** Returns an intention as the primary datacenter has stored it. */
export const readIntention = (intention: Intention) =>
  request<Intention>(`${intentionsPath}/exact`, { params: { ...exactParams(intention), dc: settings.PrimaryDatacenter } });

/** Unlike a write of the whole entry, this is not refused because of another intention that an earlier release accepted. */
const saveExact = (intention: Intention) =>
  send(`${intentionsPath}/exact`, { method: 'PUT', params: exactParams(intention), json: ruleOf(intention) });

/** Uses the legacy API if it can express the intention, because tools such as Terraform track intentions by ID. */
async function saveLegacy(intention: Intention, id?: string) {
  if (!intention.Permissions && !intention.SourcePeer) {
    await send(id ? `${intentionsPath}/${id}` : intentionsPath, {
      method: id ? 'PUT' : 'POST',
      json: { ...intention, ID: id, SourceType: 'consul' },
    });
    return true;
  }
  const confirmed = await confirmAction({
    title: 'Convert legacy intentions?',
    detail: `All intentions with the destination ${intention.DestinationName} will lose their IDs and metadata.`,
    action: 'Convert',
    scope: 'global',
  });
  if (confirmed) await saveExact(intention);
  return confirmed;
}

/** Replaces `base`, or creates an intention, with check-and-set on the destination's entry. Reports false if the user cancels. */
export async function saveIntention(intention: Intention, base?: Intention) {
  const entry = await readFromPrimary<IntentionsEntry>(Kind, intention.DestinationName);
  const sources = entry?.Sources ?? [];
  const stored = sources.find(({ Name, Peer }) => Name === intention.SourceName && Peer === intention.SourcePeer);
  if (stored && sameFields(ruleOf(stored), ruleOf(intention))) return true;
  if (stored && !base) throw new Error('An intention with this source and destination already exists. Edit it instead.');
  if (base && JSON.stringify(ruleOf(base)) !== JSON.stringify(ruleOf(stored ?? {}))) {
    const detail = `This intention was ${stored ? 'changed' : 'deleted'} while you were editing.`;
    if (!(await confirmAction({ title: 'Overwrite the other change?', detail, action: 'Overwrite', scope: 'global' })))
      return false;
  }
  if (sources.length > 0 && sources.every(({ LegacyID }) => LegacyID)) return saveLegacy(intention, stored?.LegacyID);

  const source = { ...stored, Name: intention.SourceName, Peer: intention.SourcePeer, ...ruleOf(intention) };
  const Sources = stored ? sources.with(sources.indexOf(stored), source) : [...sources, source];
  try {
    if (await replaceEntry(entry, { Kind, Name: intention.DestinationName, ...entry, Sources })) return true;
  } catch (error) {
    // The refusal can be about another source.
    if (!/Sources\[\d+\]/.test(toAPIError(error).message)) throw error;
    await saveExact(intention);
    return true;
  }
  throw new Error('Not saved, because the intentions of this destination changed at the same time. Save again.');
}

export const deleteIntention = (intention: Intention) =>
  send(`${intentionsPath}/${intention.ID ?? 'exact'}`, { method: 'DELETE', params: intention.ID ? {} : exactParams(intention) });
