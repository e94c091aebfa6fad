using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Upkeep.Versions;

/// <summary>
/// Warns of members with an old patch release of etcd, which applies some log entries differently. It logs a warning when it
/// first finds such a member, and then once a day.
/// </summary>
internal sealed class PatchReleaseCheck(MemberContext local)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_warnInterval = TimeSpan.FromDays(1);

    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;
    private readonly Dictionary<ulong, (string Version, long Since)> _outdated = [];
    private ClusterView? _checked;
    private long _last;

    /// <summary>One warning for each outdated member. Any thread may read it.</summary>
    public IReadOnlyList<string> Warnings { get; private set; } = [];

    public async Task CheckIfDueAsync(ClusterView view)
    {
        if (!local.IsReady || (ReferenceEquals(_checked, view) && _time.GetElapsedTime(_last) < s_interval))
        {
            return;
        }

        (_checked, _last) = (view, _time.GetTimestamp());
        ClusterMember[] others = [.. view.Sorted.Where(each => each.Id != local.Id && each.IsStarted)];
        PeerVersion?[] versions = await Task.WhenAll(others.Select(local.Versions.AskAsync)).ConfigureAwait(false);
        for (int index = 0; index < others.Length; index++)
        {
            if (versions[index] is { } version)
            {
                await CompareAsync(others[index], version.Server).ConfigureAwait(false);
            }
        }

        foreach (ulong gone in _outdated.Keys.Except(others.Select(other => other.Id)).ToArray())
        {
            _outdated.Remove(gone);
        }

        Warnings = [.. _outdated.Select(old =>
            $"memberID:{old.Key} runs etcd {old.Value.Version}, an old patch release that applies some writes differently")];
    }

    private async Task CompareAsync(ClusterMember other, string version)
    {
        if (EtcdPatchDifferences.DifferencesOf(version) is not { } old)
        {
            _outdated.Remove(other.Id);
            return;
        }

        // Quorate follows the newest rules, whichever release of etcd it announces. A peer that does not answer may be either.
        PeerAnswer answer = await local.AskAsync(other, local.Ending).ConfigureAwait(false);
        if (!answer.RunsGo)
        {
            if (answer.IsOurs)
            {
                _outdated.Remove(other.Id);
            }

            return;
        }

        if (_outdated.TryGetValue(other.Id, out (string Version, long Since) known) && known.Version == version
            && _time.GetElapsedTime(known.Since) < s_warnInterval)
        {
            return;
        }

        _outdated[other.Id] = (version, _time.GetTimestamp());
        _log.Warn("a member runs an old patch release of etcd that applies some writes differently, so its data can diverge",
            _log.Local, ("remote-peer-id", other.HexId), ("remote-peer-name", other.Name),
            ("remote-server-version", version), ("needed-version", old.Needed), ("differs-in", old.Differences),
            ("remedy", old.Remedy));
    }
}
