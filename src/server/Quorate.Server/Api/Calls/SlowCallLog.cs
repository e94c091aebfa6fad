using System.Diagnostics;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Server.Logging;
using Quorate.Server.Operations;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Calls;

/// <summary>Writes the log lines about calls and reads that took long.</summary>
internal static class SlowCallLog
{
    /// <summary>Logs a call if it was slow, or if all calls are to be logged (spec 06 §12.6).</summary>
    public static void LogIfSlow(GrpcCall call, IMember member, ApiOptions options)
    {
        TimeSpan took = Stopwatch.GetElapsedTime(call.Start);
        if (took <= options.SlowCall && !options.LogsCalls)
        {
            return;
        }

        // For calls that do not access keys, the log contains no details of their messages.
        bool isOfKeys = call.Request is RangeRequest or PutRequest or DeleteRangeRequest or TxnRequest;
        int operations = call.Request is PutRequest ? 1 : (call.Response as TxnResponse)?.Responses.Count ?? 0;
        long keys = (call.Response as DeleteRangeResponse)?.Deleted ?? call.Outcome.Keys;
        Log(member, took > options.SlowCall ? LogLevel.Warn : LogLevel.Debug, "request stats",
            ("start time", DateTimeOffset.Now - took),
            ("time spent", took),
            ("remote", call.Stream.RemoteEndPoint?.ToString() ?? ":0"),
            ("response type", call.Method),
            ("request count", isOfKeys ? operations : -1),
            ("request size", isOfKeys ? ((Google.Protobuf.IMessage)call.Request!).CalculateSize() : -1),
            ("response count", isOfKeys ? keys : -1),
            ("response size", isOfKeys ? call.Outcome.Size : -1),
            ("request content", isOfKeys ? RequestText.OfCall((Google.Protobuf.IMessage)call.Request!) : ""));
    }

    /// <summary>Whether a read took so long that it should be logged.</summary>
    public static bool IsSlowRead(IMember member, long start, out TimeSpan took) =>
        (took = Stopwatch.GetElapsedTime(start)) > member.Options.WarningApplyDuration;

    public static void LogSlowRead(IMember member, string prefix, TimeSpan took, string request, string response)
    {
        member.Options.Metrics.SlowApplies.Add();
        Log(member, LogLevel.Warn, "apply request took too long", ("took", GoDuration.Format(took)),
            ("expected-duration", GoDuration.Format(member.Options.WarningApplyDuration)), ("prefix", prefix),
            ("request", request), ("response", response));
    }

    private static void Log(IMember member, LogLevel level, string message, params (string Key, object? Value)[] fields) =>
        member.Options.Log?.Invoke(level, message, fields);
}
