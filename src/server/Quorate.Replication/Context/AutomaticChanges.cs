using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Context;

/// <summary>Tells the log, the metrics, the audit log and status what this leader has changed. Thread-safe.</summary>
internal sealed class AutomaticChanges(MemberContext local)
{
    /// <summary>The steps of one replacement. They have to fit into an HTTP header.</summary>
    private const int MaxRecent = 3;
    private const int MaxLength = 160;

    private static readonly TimeSpan s_lifetime = TimeSpan.FromDays(1);

    private readonly Queue<(long Timestamp, string Text)> _recent = [];

    /// <summary>Gets the arguments of <see cref="Record"/>.</summary>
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
