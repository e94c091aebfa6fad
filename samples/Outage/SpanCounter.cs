using System.Diagnostics;
using OpenTelemetry;

/// <summary>Stands in for an exporter: it counts the spans of calls that failed.</summary>
internal sealed class SpanCounter : BaseProcessor<Activity>
{
    private int _failed;

    public int Failed => _failed;

    public override void OnEnd(Activity data)
    {
        if (data.Status == ActivityStatusCode.Error)
        {
            Interlocked.Increment(ref _failed);
        }
    }
}
