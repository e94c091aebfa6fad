using Quorate.Diagnostics.Supervision;
using Quorate.Replication.Running;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>
/// Inspects a member's certificates every two seconds. It publishes their expiry times as metrics, and reports those that expire
/// soon or cannot be used as findings of the member, the concerns that appear in its log and in the cluster's health assessment.
/// </summary>
/// <param name="secret">Null if the member has no cluster secret.</param>
internal sealed class CertificateMonitor(Member member, IReadOnlyList<TlsCertificateInspector> uses, CallerMonitor callers,
    ClusterSecretMonitor? secret)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);

    private volatile UsedCertificate[] _used = [];
    private string[]? _problems;

    public void Start()
    {
        AddGauge("quorate_certificate_expiry_timestamp_seconds", "When a certificate or a CA in use expires.",
            each => each.Expiry.End);
        AddGauge("quorate_certificate_warning_timestamp_seconds", "When the member begins to warn of that expiry.",
            each => each.Expiry.Warning);
        member.Options.Supervisor.Run("certificates", RunAsync, member.Ending);
    }

    private async Task RunAsync()
    {
        while (uses.Count > 0 && !member.Ending.IsCancellationRequested)
        {
            Check(DateTimeOffset.UtcNow);
            await Task.Delay(TimeProvider.System.Coalesce(s_interval), member.Ending)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void AddGauge(string name, string help, Func<UsedCertificate, DateTimeOffset> select) =>
        member.Options.Metrics.Registry.Gauges(name, help, ["subject", "use"],
            () => _used.Select(each => ((string[])[each.Subject, each.Use], (double)select(each).ToUnixTimeSeconds())));

    private void Check(DateTimeOffset now)
    {
        (UsedCertificate[] Used, string[] Problems)[] found = [.. uses.Select(use => use.Inspect(now))];
        _used = [.. found.SelectMany(each => each.Used).OrderBy(each => each.Expiry.End)
            .DistinctBy(each => (each.Subject, each.Use))];
        string[] problems = [.. found.SelectMany(each => each.Problems)];

        // After the start, report only problems that the previous check found too, because a file that is being rewritten is
        // invalid for a moment.
        IEnumerable<Concern> lasting = problems.Intersect(_problems ?? problems)
            .Select(problem => new Concern(ConcernKind.TlsFileInvalid, member.Id, $"{member.Options.Name} {problem}"));
        member.Findings.Report("certificates",
        [
            .. _used.Where(each => now > each.Expiry.Warning).DistinctBy(each => (each.Subject, each.File))
                .Select(each => Describe(each, now)),
            .. lasting, .. callers.Check(now), .. secret?.Check(now) ?? [],
        ], logsEachText: true);
        _problems = problems;
    }

    private Concern Describe(UsedCertificate used, DateTimeOffset now)
    {
        bool isFault = now > used.Expiry.End && used.IsEssential;
        string effect = isFault ? ", so new connections fail. Restart nothing before you renew it" : ". Renew it";
        return new Concern(isFault ? ConcernKind.CertificateExpired : ConcernKind.CertificateExpiring, member.Id,
            $"\"{used.Subject}\" in {used.File} of {member.Options.Name} {used.Expiry.Describe(now)}{effect}: {used.Remedy}");
    }
}
