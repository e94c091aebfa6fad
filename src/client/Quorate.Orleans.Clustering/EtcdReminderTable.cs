using System.Globalization;
using System.Text.Json;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Quorate.Client;

namespace Quorate.Orleans.Clustering;

/// <summary>
/// Stores reminders. Their keys begin with the hash of the grain, because each silo reads the reminders for a range of hashes.
/// </summary>
internal sealed class EtcdReminderTable(EtcdClient client, IOptions<ClusterOptions> cluster, string prefix) : IReminderTable
{
    private readonly string _all = $"{prefix}{cluster.Value.ServiceId}/reminders/";

    public async Task<ReminderTableData> ReadRows(GrainId grainId) =>
        new(Parse(await client.GetPrefixAsync(GrainKey(grainId)).ConfigureAwait(false)));

    /// <summary>
    /// Reads the reminders whose hashes are above <paramref name="begin"/> and at most <paramref name="end"/>. If begin is not
    /// below end, the range continues after the highest hash at 0.
    /// </summary>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end)
    {
        if (begin < end)
        {
            return new(await ReadAsync(KeyRange.Between(After(begin), After(end))).ConfigureAwait(false));
        }

        return new([
            .. await ReadAsync(KeyRange.Between(_all, After(end))).ConfigureAwait(false),
            .. await ReadAsync(KeyRange.Between(After(begin), After(uint.MaxValue))).ConfigureAwait(false),
        ]);
    }

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        await client.GetAsync(Key(grainId, reminderName)).ConfigureAwait(false) is { } pair ? Parse([pair])[0] : null;

    public async Task<string?> UpsertRow(ReminderEntry entry)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteString("grain", entry.GrainId.ToString());
            json.WriteString("name", entry.ReminderName);
            json.WriteString("startAt", MembershipKeys.Text(entry.StartAt));
            json.WriteNumber("periodTicks", entry.Period.Ticks);
            json.WriteEndObject();
        }

        long revision = await client.PutAsync(Key(entry.GrainId, entry.ReminderName), buffer.ToArray()).ConfigureAwait(false);
        return entry.ETag = revision.ToString(CultureInfo.InvariantCulture);
    }

    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag)
    {
        string key = Key(grainId, reminderName);
        return (await client.CommitAsync(new EtcdTransaction().If(MembershipKeys.IsAt(key, eTag)).Then(Operation.Delete(key)))
            .ConfigureAwait(false)).Succeeded;
    }

    public Task TestOnlyClearTable() => client.DeleteAsync(KeyRange.Prefix(_all));

    private async Task<List<ReminderEntry>> ReadAsync(KeyRange range)
    {
        List<EtcdPair> pairs = [];
        await foreach (EtcdPair pair in client.ReadAllAsync(range).ConfigureAwait(false))
        {
            pairs.Add(pair);
        }

        return Parse(pairs);
    }

    /// <summary>Returns a key that is after all keys of a hash and before those of the next one.</summary>
    private string After(uint hash) => $"{_all}{hash:x8}0";

    private string GrainKey(GrainId grain) => $"{_all}{grain.GetUniformHashCode():x8}/{Uri.EscapeDataString(grain.ToString())}/";

    private string Key(GrainId grain, string name) => GrainKey(grain) + Uri.EscapeDataString(name);

    private static List<ReminderEntry> Parse(IReadOnlyList<EtcdPair> pairs) => [.. pairs.Select(pair =>
    {
        using var json = JsonDocument.Parse(pair.Value);
        JsonElement row = json.RootElement;
        return new ReminderEntry
        {
            GrainId = GrainId.Parse(row.GetProperty("grain").GetString()!),
            ReminderName = row.GetProperty("name").GetString()!,
            StartAt = row.GetProperty("startAt").GetDateTime(),
            Period = TimeSpan.FromTicks(row.GetProperty("periodTicks").GetInt64()),
            ETag = pair.ModRevision.ToString(CultureInfo.InvariantCulture),
        };
    })];
}
