using System.Diagnostics;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Text;
using Quorate.Http.Callers;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Server.Recording;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>Writes the log lines about calls and reads that took long.</summary>
internal static class SlowCallLog
{
    /// <summary>Logs a call if it was slow, or if all calls are to be logged (spec 06 §12.6).</summary>
    public static void LogIfSlow(ClientCall call, FinishedCall record, Member member, ApiOptions options)
    {
        TimeSpan took = record.Duration;
        if (took <= options.SlowCall && !options.LogsCalls)
        {
            return;
        }

        // Only calls of Range, Put, DeleteRange and Txn are logged with details. Others get -1 as their counts and sizes.
        bool isOfKeys = call.Request is RangeRequest or PutRequest or DeleteRangeRequest or TxnRequest;
        object? response = (call.Result as LazyResponse)?.Message ?? call.Result;
        int operations = call.Request is PutRequest ? 1 : (response as TxnResponse)?.Responses.Count ?? 0;
        long keys = (response as DeleteRangeResponse)?.Deleted ?? (response as RangeResponse)?.Count ?? 0;
        List<(string, object?)> fields =
        [
            ("start time", DateTimeOffset.Now - took),
            ("time spent", took),
            ("remote", record.Caller.EndPoint is null ? ":0" : record.Caller.Address),
            ("response type", call.Method),
            ("request count", isOfKeys ? operations : -1),
            ("request size", isOfKeys ? record.RequestBytes : -1),
            ("response count", isOfKeys ? keys : -1),
            ("response size", isOfKeys ? record.ResponseBytes : -1),
            ("request content", isOfKeys ? RequestLogText.OfCall((Google.Protobuf.IMessage)call.Request!) : ""),
        ];
        if (record.Caller.User.Length > 0)
        {
            fields.Add(("user", record.Caller.User));
        }

        if (took > options.SlowCall && record.Phases != default)
        {
            fields.AddRange(("queue", record.Phases.Queue), ("commit", record.Phases.Commit), ("apply", record.Phases.Apply));
        }

        Log(member, took > options.SlowCall ? LogLevel.Warn : LogLevel.Debug, "request stats", [.. fields]);
    }

    /// <summary>
    /// Whether a read that began at this <c>Stopwatch</c> timestamp has exceeded --warning-apply-duration, and should be logged.
    /// </summary>
    public static bool IsSlowRead(Member member, long start, out TimeSpan took) =>
        (took = Stopwatch.GetElapsedTime(start)) > member.Options.WarningApplyDuration;

    public static void LogSlowRead(Member member, string prefix, TimeSpan took, string request, string response)
    {
        member.Options.Metrics.SlowApplies.Add();
        Log(member, LogLevel.Warn, "apply request took too long", ("took", GoDuration.Format(took)),
            ("expected-duration", GoDuration.Format(member.Options.WarningApplyDuration)), ("prefix", prefix),
            ("request", request), ("response", response));
    }

    private static void Log(Member member, LogLevel level, string message, params (string Key, object? Value)[] fields) =>
        member.Options.Log?.Invoke(level, message, fields);
}
