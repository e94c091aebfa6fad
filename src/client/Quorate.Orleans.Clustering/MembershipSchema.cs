using System.Globalization;
using System.Text.Json;
using Quorate.Client;

namespace Quorate.Orleans.Clustering;

/// <summary>
/// The keys and values of the membership table: its version, a row for each silo, and the time when each silo last reported that
/// it is alive.
/// </summary>
internal sealed class MembershipSchema(string prefix, string clusterId)
{
    public string All { get; } = $"{prefix}{clusterId}/membership/";

    public string Version => All + "version";

    public string Silos => All + "silos/";

    /// <summary>
    /// The prefix of the keys with the time at which each silo last reported that it is alive. These times are not in the rows,
    /// because they change often and must not change the version of the table.
    /// </summary>
    public string Alive => All + "alive/";

    public string RowOf(SiloAddress silo) => Silos + silo.ToParsableString();

    public string AliveOf(SiloAddress silo) => Alive + silo.ToParsableString();

    /// <summary>Converts pairs to the table. The etag of a row is the revision of its last change.</summary>
    public MembershipTableData Read(IReadOnlyList<EtcdPair> pairs)
    {
        var alive = pairs.Where(pair => pair.KeyText.StartsWith(Alive, StringComparison.Ordinal))
            .ToDictionary(pair => pair.KeyText[Alive.Length..], pair => Decode(pair, each => Time(each.ValueText)));
        List<Tuple<MembershipEntry, string>> rows = [];
        foreach (EtcdPair pair in pairs.Where(pair => pair.KeyText.StartsWith(Silos, StringComparison.Ordinal)))
        {
            MembershipEntry entry = Decode(pair, Parse);
            if (alive.TryGetValue(pair.KeyText[Silos.Length..], out DateTime time) && time > entry.IAmAliveTime)
            {
                entry.IAmAliveTime = time;
            }

            rows.Add(Tuple.Create(entry, Etag(pair)));
        }

        EtcdPair? version = pairs.FirstOrDefault(pair => pair.KeyText == Version);
        return new MembershipTableData(rows, version is null ? new TableVersion(0, "0")
            : new TableVersion(Decode(version, each => int.Parse(each.ValueText, CultureInfo.InvariantCulture)), Etag(version)));
    }

    /// <summary>
    /// Creates a condition that is true if a key still has this etag. The etag "0" means that the key does not exist.
    /// </summary>
    public static Condition IsAt(string key, string etag) =>
        Condition.ModRevision(key, Comparison.Equal, long.Parse(etag, CultureInfo.InvariantCulture));

    /// <summary>Converts a stored value. The errors of .NET's parsers would quote it, and not name its key.</summary>
    /// <exception cref="InvalidDataException">The value is malformed.</exception>
    public static T Decode<T>(EtcdPair pair, Func<EtcdPair, T> parse)
    {
        try
        {
            return parse(pair);
        }
        catch (Exception error) when (error is JsonException or FormatException or OverflowException or ArgumentException
            or InvalidOperationException or KeyNotFoundException)
        {
            throw new InvalidDataException($"the value of {pair.KeyText} at revision {pair.ModRevision} is malformed");
        }
    }

    public static string Text(DateTime time) => time.ToString("O", CultureInfo.InvariantCulture);

    public static string Write(MembershipEntry entry)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteString("silo", entry.SiloAddress.ToParsableString());
            json.WriteString("status", entry.Status.ToString());
            json.WriteNumber("proxyPort", entry.ProxyPort);
            json.WriteString("hostName", entry.HostName);
            json.WriteString("siloName", entry.SiloName);
            json.WriteString("roleName", entry.RoleName);
            json.WriteNumber("updateZone", entry.UpdateZone);
            json.WriteNumber("faultZone", entry.FaultZone);
            json.WriteString("startTime", Text(entry.StartTime));
            json.WriteString("iAmAliveTime", Text(entry.IAmAliveTime));
            json.WriteStartArray("suspects");
            foreach ((SiloAddress silo, DateTime time) in entry.SuspectTimes ?? [])
            {
                json.WriteStartObject();
                json.WriteString("silo", silo.ToParsableString());
                json.WriteString("time", Text(time));
                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        return System.Text.Encoding.UTF8.GetString(buffer.ToArray());
    }

    private static MembershipEntry Parse(EtcdPair pair)
    {
        using var json = JsonDocument.Parse(pair.Value);
        JsonElement row = json.RootElement;
        return new MembershipEntry
        {
            SiloAddress = SiloAddress.FromParsableString(row.GetProperty("silo").GetString()!),
            Status = Enum.Parse<SiloStatus>(row.GetProperty("status").GetString()!),
            ProxyPort = row.GetProperty("proxyPort").GetInt32(),
            HostName = row.GetProperty("hostName").GetString()!,
            SiloName = row.GetProperty("siloName").GetString()!,
            RoleName = row.GetProperty("roleName").GetString(),
            UpdateZone = row.GetProperty("updateZone").GetInt32(),
            FaultZone = row.GetProperty("faultZone").GetInt32(),
            StartTime = Time(row.GetProperty("startTime").GetString()!),
            IAmAliveTime = Time(row.GetProperty("iAmAliveTime").GetString()!),
            SuspectTimes = [.. row.GetProperty("suspects").EnumerateArray().Select(each => Tuple.Create(
                SiloAddress.FromParsableString(each.GetProperty("silo").GetString()!),
                Time(each.GetProperty("time").GetString()!)))],
        };
    }

    private static DateTime Time(string text) => DateTime.Parse(text, CultureInfo.InvariantCulture, DateTimeStyles.RoundtripKind);

    private static string Etag(EtcdPair pair) => pair.ModRevision.ToString(CultureInfo.InvariantCulture);
}
