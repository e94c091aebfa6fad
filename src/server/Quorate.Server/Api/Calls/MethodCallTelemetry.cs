using System.Diagnostics;
using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Replication.Metrics;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Records the calls of one method, whether they arrive as gRPC or as JSON. When a call ends, it makes one <c>FinishedCall</c> of
/// it, which feeds the metrics, the trace, the log and the <see cref="CallRecorder"/> (spec 06 §12.6, §15.5, §16).
/// </summary>
internal sealed class MethodCallTelemetry(IMethod method, MemberMetrics all, ServiceContext context)
{
    private readonly MethodMetrics _metrics = all.Grpc.Method(method.ServiceName, method.Name, method.Type);
    private readonly CallClassifier _classifier = new(RpcMethod.All[method.FullName].Effect);
    private readonly string _name = method.Name;

    /// <summary>
    /// Whether this is the Watch method. Its responses are added to the load statistics not here but by <c>WatchSender</c>, which
    /// knows the keys of the events.
    /// </summary>
    private readonly bool _isWatch = method.ServiceName == "etcdserverpb.Watch";

    /// <summary>
    /// Whether the method is a stream that may last for days. It is then added to the load statistics with each message, not when
    /// the call ends.
    /// </summary>
    private readonly bool _isLongLivedStream = RpcMethod.All[method.FullName].IsLongLivedStream;

    private readonly bool _waitsForOthers = RpcMethod.All[method.FullName].WaitsForOthers;

    public bool IsUnary => _metrics.IsUnary;

    /// <summary>
    /// Whether a call can last indefinitely, because it is a stream such as a watch, or waits for a lock or an election.
    /// </summary>
    public bool IsLongLived => _isLongLivedStream || _waitsForOthers;

    /// <param name="version">The API version that the client has sent; null if it has sent none.</param>
    public void Started(string? version)
    {
        _metrics.Started.Add();
        all.Grpc.CountRequest(version, IsUnary);
    }

    /// <param name="size">The size of a request in protobuf's format, in bytes.</param>
    public void Received(ClientCall call, int size)
    {
        _metrics.Received.Add();
        all.ClientReceivedBytes.Add(size);
        call.RequestBytes += size;
        if (_isLongLivedStream)
        {
            context.Calls.Load.Add(call.Caller, _name, new LoadSum(Calls: 1, RequestBytes: size));
        }
    }

    /// <param name="size">The size of a response in protobuf's format, in bytes.</param>
    public void Sent(ClientCall call, long size)
    {
        _metrics.Sent.Add();
        all.ClientSentBytes.Add(size);
        call.ResponseBytes += size;
        if (_isLongLivedStream && !_isWatch)
        {
            context.Calls.Load.Add(call.Caller, _name, new LoadSum(ResponseBytes: size));
        }
    }

    public void Ended(ClientCall call, Status status, Activity? span)
    {
        FinishedCall record = RecordOf(call, status);
        context.Calls.Keep(record, call.Result);
        if (!_isLongLivedStream)
        {
            context.Calls.Load.Add(record, _waitsForOthers ? TimeSpan.Zero : record.Duration);
        }

        _metrics.End(record.Outcome, call.Start);
        if (span is not null)
        {
            RequestSpans.EndCall(span, method, record);
        }

        if (status.StatusCode != StatusCode.OK)
        {
            context.Identity.CertificateAdvice.LogIfDenied(call, call.Request, status.Detail);
        }

        if (IsUnary)
        {
            SlowCallLog.LogIfSlow(call, record, context.Member, context.Options);
        }
    }

    private static long RevisionOf(object? result) => result switch
    {
        PutResponse put => put.Header?.Revision,
        LazyResponse lazy => RevisionOf(lazy.Message),
        TxnResponse txn => txn.Header?.Revision,
        RangeResponse range => range.Header?.Revision,
        DeleteRangeResponse deleted => deleted.Header?.Revision,
        LeaseRevokeResponse revoked => revoked.Header?.Revision,
        _ => null,
    } ?? 0;

    private FinishedCall RecordOf(ClientCall call, Status status)
    {
        long now = Stopwatch.GetTimestamp();
        TimeSpan duration = Stopwatch.GetElapsedTime(call.Start, now);
        RecordedKeyAccess[] keys =
            call is { Result: null, Proposal: not null, Request: LeaseRevokeRequest revoke } && CallClassifier.IsUncertain(status)
                ? context.Calls.KeysOfLease(call.Caller, revoke.ID)
                : AccessedKeyExtractor.Of(call.Proposal ?? call.Request, call.Result);
        CallKinds intent = _classifier.IntentOf(call.Request, keys);
        CallKinds kinds = _classifier.KindsOf(intent, keys, status, call.Result is not null, call.Proposal is not null)
            | (duration > context.Options.SlowCall && !IsLongLived ? CallKinds.Slow : CallKinds.None);

        // An idle transaction was proposed to the Raft log and has a result, but no intent to write: the branch that its
        // comparisons chose contains no write.
        bool isIdleTxn = intent == CallKinds.None && call is { Proposal: not null, Result: not null, Request: TxnRequest };

        // Record the error's text only if it is one of the known, fixed messages. Other errors may quote the request, including
        // its secrets.
        bool hasFixedError = status.StatusCode != StatusCode.OK && EtcdErrors.KindOf(status.Detail) != default;
        return new FinishedCall(call.Caller, _name, keys)
        {
            Kinds = kinds,
            IsWrite = intent != CallKinds.None || isIdleTxn,
            IsConflict = isIdleTxn && ((call.Result as LazyResponse)?.Message ?? call.Result) is TxnResponse { Succeeded: false },
            Subject = kinds == CallKinds.None ? "" : CallSubjectText.Of(call.Request, call.Result, context.Member.Auth),
            Revision = RevisionOf(call.Result),
            Outcome = status.StatusCode,
            Error = hasFixedError ? CallSubjectText.Truncate(status.Detail) : "",
            RequestBytes = call.RequestBytes,
            ResponseBytes = call.ResponseBytes,
            Ended = now,
            Duration = duration,
            Phases = call.PhasesAt(now),
        };
    }
}
