using Quorate.Protocol.GoSyntax;

namespace Quorate.Server.Hosting.Flags;

/// <summary>Feature gates: switches for single features (spec 06 §5).</summary>
internal sealed class FeatureGates
{
    private const string AllAlpha = nameof(AllAlpha);
    private const string AllBeta = nameof(AllBeta);
    private const string StopOnDefrag = "StopGRPCServiceOnDefrag";
    private const string NoEffect = "Has no effect. It is accepted for compatibility with etcd.";

    /// <summary>The gates. Those in the beta stage are on by default, those in the alpha stage are off.</summary>
    private static readonly Dictionary<string, (bool IsBeta, string Help)> s_known = new()
    {
        [nameof(CompactHashCheck)] = (false, "Raise the CORRUPT alarm if the members' compaction hashes differ."),
        [nameof(FastLeaseKeepAlive)] = (true, "Confirm a lease renewal without waiting for unrelated entries to be applied."),
        [nameof(InitialCorruptCheck)] = (false, "After a restart, compare the data with other members before serving clients."),
        [nameof(LeaseCheckpoint)] = (false, "Replicate the remaining TTL of long leases, so a new leader does not reset it."),
        [nameof(LeaseCheckpointPersist)] = (false,
            "Store the remaining TTL of leases in the database. Requires LeaseCheckpoint, which does so by itself from cluster "
            + "version 3.6."),
        [nameof(PriorityRequest)] = (false,
            "Accept lease revocations up to twice the backlog at which an overloaded member rejects other writes."),
        [nameof(SetMemberLocalAddr)] = (false,
            "Connect to peers from the first non-loopback IP address in --initial-advertise-peer-urls."),
        [StopOnDefrag] = (false, "Report NOT_SERVING in the gRPC health service during a defragmentation."),
        ["TxnModeWriteWithSharedBuffer"] = (true, NoEffect),
    };

    private readonly SortedDictionary<string, bool> _set = new(StringComparer.Ordinal);

    public FeatureGates(string text)
    {
        foreach (string[] parts in Split(text))
        {
            _set[parts[0]] = FlagValueParser.ToBoolean(parts[^1]);
        }

        foreach ((string name, (bool isBeta, _)) in s_known)
        {
            if (!_set.ContainsKey(name) && _set.TryGetValue(isBeta ? AllBeta : AllAlpha, out bool all))
            {
                _set[name] = all;
            }
        }
    }

    /// <summary>All gates with their states, including AllAlpha and AllBeta.</summary>
    public IEnumerable<(string Name, bool IsBeta, bool IsEnabled)> All =>
    [
        (AllAlpha, false, _set.GetValueOrDefault(AllAlpha)),
        (AllBeta, true, _set.GetValueOrDefault(AllBeta)),
        .. s_known.Select(known => (known.Key, known.Value.IsBeta, IsEnabled(known.Key))),
    ];

    internal bool CompactHashCheck => IsEnabled(nameof(CompactHashCheck));

    internal bool FastLeaseKeepAlive => IsEnabled(nameof(FastLeaseKeepAlive));

    internal bool InitialCorruptCheck => IsEnabled(nameof(InitialCorruptCheck));

    internal bool LeaseCheckpoint => IsEnabled(nameof(LeaseCheckpoint));

    internal bool LeaseCheckpointPersist => IsEnabled(nameof(LeaseCheckpointPersist));

    internal bool PriorityRequest => IsEnabled(nameof(PriorityRequest));

    internal bool SetMemberLocalAddr => IsEnabled(nameof(SetMemberLocalAddr));

    internal bool StopGrpcServiceOnDefrag => IsEnabled(StopOnDefrag);

    public bool IsEnabled(string name) => _set.TryGetValue(name, out bool value) ? value : s_known[name].IsBeta;

    public override string ToString() => string.Join(',', _set.Select(pair => $"{pair.Key}={(pair.Value ? "true" : "false")}"));

    /// <summary>Returns the description of a gate for the help text.</summary>
    internal static string HelpOf(string name) => name switch
    {
        AllAlpha => "Set all ALPHA gates that are not set individually.",
        AllBeta => "Set all BETA gates that are not set individually.",
        _ => s_known[name].Help,
    };

    /// <summary>Returns why a value of --feature-gates is invalid; null if it is valid.</summary>
    internal static string? GetValidationError(string text)
    {
        foreach (string[] parts in Split(text))
        {
            if (parts is not [var name, var value])
            {
                return $"missing bool value for {parts[0]}";
            }

            if (name is not (AllAlpha or AllBeta) && !s_known.ContainsKey(name))
            {
                return $"unrecognized feature gate: {name}";
            }

            if (!GoValues.TryBoolean(value, out _))
            {
                return $"invalid value of {name}={value}, err: strconv.ParseBool: parsing \"{value}\": invalid syntax";
            }
        }

        return null;
    }

    /// <summary>
    /// Splits a value of --feature-gates at its commas. Each item becomes an array with the gate's name and, if the item has an
    /// equals sign, the text after it.
    /// </summary>
    private static IEnumerable<string[]> Split(string text) =>
        text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .Select(item => item.Split('=', 2, StringSplitOptions.TrimEntries));
}
