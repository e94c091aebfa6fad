using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Context;

/// <summary>
/// Records the changes that this member has made by itself as the leader, such as replacing a dead voter. It reports them to the
/// log, the metrics and the audit log, and keeps the latest ones for the status output. It is thread-safe.
/// </summary>
internal sealed class AutomaticChangeLog(MemberContext local)
{
    /// <summary>
    /// How many changes are kept: enough for the steps of one replacement, and few enough to fit into an HTTP header.
    /// </summary>
    private const int MaxRecent = 3;
    private const int MaxLength = 160;

    private static readonly TimeSpan s_lifetime = TimeSpan.FromDays(1);

    private readonly Queue<(long Timestamp, string Text)> _recent = [];

    /// <summary>A callback that receives the method and the text of each change that is passed to <see cref="Record"/>.</summary>
    public Action<string, string>? Recorded { get; set; }

    public IEnumerable<AutomaticChange> Recent
    {
        get
        {
            lock (_recent)
            {
                return
                [
                    .. from each in _recent
                       let age = local.Options.Time.GetElapsedTime(each.Timestamp)
                       where age < s_lifetime
                       select new AutomaticChange { AgeMs = (long)age.TotalMilliseconds, Text = each.Text },
                ];
            }
        }
    }

    /// <param name="method">The call with which an operator would have made the change.</param>
    /// <param name="text">The change and its reason.</param>
    public void Record(string method, string text)
    {
        lock (_recent)
        {
            _recent.Enqueue((local.Options.Time.GetTimestamp(), string.Concat(text.EnumerateRunes().Take(MaxLength))));
            if (_recent.Count > MaxRecent)
            {
                _recent.Dequeue();
            }
        }

        local.Log.Warn("made an automatic change", local.Log.Local, ("change", text));
        local.Options.Metrics.CountAutomaticChange(method);
        Recorded?.Invoke(method, text);
    }
}
