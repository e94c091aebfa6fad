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

    public async Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken) =>
        new(Parse(await client.GetPrefixAsync(GrainKey(grainId), cancellationToken).ConfigureAwait(false)));

    /// <summary>
    /// Reads the reminders whose hashes are above <paramref name="begin"/> and at most <paramref name="end"/>. If begin is not
    /// below end, the range wraps around from the highest hash to 0.
    /// </summary>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        if (begin < end)
        {
            return new(await ReadAsync(KeyRange.Between(After(begin), After(end)), cancellationToken).ConfigureAwait(false));
        }

        return new([
            .. await ReadAsync(KeyRange.Between(_all, After(end)), cancellationToken).ConfigureAwait(false),
            .. await ReadAsync(KeyRange.Between(After(begin), After(uint.MaxValue)), cancellationToken).ConfigureAwait(false),
        ]);
    }

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken) =>
        await client.GetAsync(Key(grainId, reminderName), cancellationToken).ConfigureAwait(false) is { } pair
            ? Parse([pair])[0] : null;

    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteString("grain", entry.GrainId.ToString());
            json.WriteString("name", entry.ReminderName);
            json.WriteString("startAt", MembershipSchema.Text(entry.StartAt));
            json.WriteNumber("periodTicks", entry.Period.Ticks);
            json.WriteEndObject();
        }

        long revision = await client.PutAsync(Key(entry.GrainId, entry.ReminderName), buffer.ToArray(), cancellationToken)
            .ConfigureAwait(false);
        return entry.ETag = revision.ToString(CultureInfo.InvariantCulture);
    }

    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag, CancellationToken cancellationToken)
    {
        string key = Key(grainId, reminderName);
        return (await client.CommitAsync(new EtcdTransaction().If(MembershipSchema.IsAt(key, eTag)).Then(Operation.Delete(key)),
            cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    public Task TestOnlyClearTable(CancellationToken cancellationToken) =>
        client.DeleteAsync(KeyRange.Prefix(_all), cancellationToken);

    // The interface still requires these older overloads, which take no cancellation token.
    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, default);

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, default);

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) => ReadRow(grainId, reminderName, default);

    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, default);

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        RemoveRow(grainId, reminderName, eTag, default);

    public Task TestOnlyClearTable() => TestOnlyClearTable(default);

    private async Task<List<ReminderEntry>> ReadAsync(KeyRange range, CancellationToken cancellationToken)
    {
        // Orleans may pass no token, and repeats a read that fails. So a read at a limit times out instead of waiting.
        List<EtcdPair> pairs = [];
        await foreach (EtcdPair pair in client.ReadPagesAsync(range, pageSize: 1000, revision: 0,
            patience: wait => wait + client.Options.CallTimeout, cancellationToken).ConfigureAwait(false))
        {
            pairs.Add(pair);
        }

        return Parse(pairs);
    }

    /// <summary>
    /// Returns a key that is after all keys of a hash and before those of the next hash. Keys have "/" after the hash, and "0" is
    /// the next character in ASCII.
    /// </summary>
    private string After(uint hash) => $"{_all}{hash:x8}0";

    private string GrainKey(GrainId grain) => $"{_all}{grain.GetUniformHashCode():x8}/{Uri.EscapeDataString(grain.ToString())}/";

    private string Key(GrainId grain, string name) => GrainKey(grain) + Uri.EscapeDataString(name);

    private static List<ReminderEntry> Parse(IReadOnlyList<EtcdPair> pairs) =>
        [.. pairs.Select(pair => MembershipSchema.Decode(pair, ParseRow))];

    private static ReminderEntry ParseRow(EtcdPair pair)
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
    }
}
