using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Configuration;

/// <summary>
/// A flag, environment variable or configuration key of etcd 3.4 to 3.6 that was renamed or removed. etcd 3.7 refuses the old
/// names; Quorate accepts them, so that an old cluster's manifests and systemd units start a member unchanged (spec 06 §5, §6).
/// </summary>
internal sealed record LegacyEtcdFlag
{
    private const string Experimental = "experimental-";
    private const string NoV2 = "the v2 API has been removed";

    /// <summary>The old flags that feature gates have replaced, each with the name of its gate.</summary>
    private static readonly Dictionary<string, string> s_gates = new()
    {
        ["experimental-compact-hash-check-enabled"] = "CompactHashCheck",
        ["experimental-initial-corrupt-check"] = "InitialCorruptCheck",
        ["experimental-enable-lease-checkpoint"] = "LeaseCheckpoint",
        ["experimental-enable-lease-checkpoint-persist"] = "LeaseCheckpointPersist",
        ["experimental-stop-grpc-service-on-defrag"] = "StopGRPCServiceOnDefrag",
        ["experimental-txn-mode-write-with-shared-buffer"] = "TxnModeWriteWithSharedBuffer",
    };

    /// <summary>
    /// The removed flags, each with the explanation for its warning. They are ignored, unless <c>Accepts</c> refuses their value.
    /// </summary>
    private static readonly Dictionary<string, string> s_gone = new()
    {
        ["enable-v2"] = NoV2,
        ["experimental-enable-v2v3"] = NoV2,
        ["proxy"] = NoV2,
        ["proxy-dial-timeout"] = NoV2,
        ["proxy-failure-wait"] = NoV2,
        ["proxy-read-timeout"] = NoV2,
        ["proxy-refresh-interval"] = NoV2,
        ["proxy-write-timeout"] = NoV2,
        ["discovery"] = NoV2,
        ["discovery-proxy"] = NoV2,
        ["debug"] = "use --log-level instead",
        ["log-package-levels"] = "use --log-level instead",
    };

    private string? _gate;

    private LegacyEtcdFlag(string name) => Name = name;

    public string Name { get; }

    /// <summary>
    /// The definition of the valid values: the renamed flag's, or a boolean one if a feature gate has replaced the old flag. It
    /// is null if the old flag was removed and has no effect.
    /// </summary>
    public FlagDefinition? Flag { get; private init; }

    /// <summary>
    /// For a removed flag, whether the next argument may be its value and must be skipped too. That is not so for the boolean
    /// ones.
    /// </summary>
    public bool TakesValue => Name is not ("enable-v2" or "debug");

    /// <summary>
    /// Whether the old flag can be accepted with this value. It cannot if the value asks for the v2 proxy or v2 discovery:
    /// ignoring that would make the process found a new cluster, instead of using the existing one.
    /// </summary>
    public bool Accepts(string value) => value.Length == 0 || (Name == "proxy" ? value == "off" : Name != "discovery");

    /// <summary>The error message for a value that <see cref="Accepts"/> refuses.</summary>
    public string Refusal => Name == "proxy"
        ? "--proxy is not supported: the v2 proxy has been removed; use `etcd grpc-proxy` or `etcd gateway` instead"
        : "--discovery is not supported: v2 discovery has been removed; use --initial-cluster or --join instead";

    public string Warning(string value)
    {
        if (Flag is null)
        {
            return $"--{Name} has no effect: {s_gone[Name]}";
        }

        string gateValue = value.Length > 0 ? value : "true|false";
        string replacement = _gate is null ? Flag.Name : $"feature-gates={_gate}={gateValue}";
        return $"--{Name} is deprecated: use --{replacement} instead";
    }

    /// <summary>
    /// Returns the old flag with this name; null if there is none. Any current flag with the prefix "experimental-" counts as
    /// one.
    /// </summary>
    public static LegacyEtcdFlag? Find(string name)
    {
        if (s_gone.ContainsKey(name))
        {
            return new LegacyEtcdFlag(name);
        }

        if (s_gates.TryGetValue(name, out string? gate))
        {
            return new LegacyEtcdFlag(name) { Flag = new FlagDefinition(name, FlagKind.Boolean, "false", "", ""), _gate = gate };
        }

        string now = name switch
        {
            // The configuration file of etcd 3.6 has "catch-up" where the flag has "catchup".
            "experimental-snapshot-catch-up-entries" => ServerFlags.Defaults.Member.SnapshotCatchUpEntries.Name,
            "log-output" => ServerFlags.Defaults.Logging.Outputs.Name,
            _ => name.StartsWith(Experimental, StringComparison.Ordinal) ? name[Experimental.Length..] : "",
        };
        return ServerFlags.ByName.TryGetValue(now, out FlagDefinition? flag) ? new LegacyEtcdFlag(name) { Flag = flag } : null;
    }

    /// <summary>Returns the old flag for an environment variable; null if there is none.</summary>
    public static LegacyEtcdFlag? FindVariable(string variable) =>
        Find(variable["ETCD_".Length..].ToLowerInvariant().Replace('_', '-'));

    /// <summary>
    /// Adds the values of old flags to <c>values</c>, under the flags' current names or as feature gates. Call it after the other
    /// settings of the same source were read, so that it can detect a flag that is set under both names.
    /// </summary>
    /// <exception cref="OptionsException">The old and the new flag are both set.</exception>
    public static void Apply(IEnumerable<(LegacyEtcdFlag Flag, string Value)> given, Dictionary<string, string> values)
    {
        foreach ((LegacyEtcdFlag flag, string value) in given.GroupBy(each => each.Flag.Name).Select(same => same.Last()))
        {
            flag.Set(values, value);
        }
    }

    private void Set(Dictionary<string, string> values, string value)
    {
        if (_gate is null)
        {
            if (!values.TryAdd(Flag!.Name, value))
            {
                throw new OptionsException(
                    $"cannot set --{Name} and --{Flag.Name} at the same time, please use --{Flag.Name} only");
            }

            return;
        }

        string gates = ServerFlags.Defaults.Features.Gates.Name;
        string before = values.GetValueOrDefault(gates, "");
        if (before.Split(',').Any(gate => gate.Split('=')[0].Trim() == _gate))
        {
            throw new OptionsException(
                $"cannot specify both flags: --{Name}={value} and --feature-gates={before} at the same time, "
                + $"please just use --feature-gates={_gate}={value}");
        }

        values[gates] = (before.Length > 0 ? before + "," : "") + $"{_gate}={value}";
    }
}
