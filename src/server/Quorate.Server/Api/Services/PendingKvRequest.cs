using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;

namespace Quorate.Server.Api.Services;

/// <summary>
/// What a <see cref="PendingKvRequest"/> does: a range, a transaction that only reads, a write that has been proposed, or a write
/// that must first wait to identify its caller, and so runs as a task of its own.
/// </summary>
internal union KvWork(RangeRequest, TxnRequest, InternalRaftRequest, Task<object>);

/// <summary>
/// A KV request that waits for the cluster: a write for its entry to be applied, or a read for its read barrier. Await it, and
/// pass the result to <see cref="KvService.FinishAsync"/>, which usually completes at once.
/// </summary>
/// <remarks>
/// This way only the outermost method of a call is suspended. With ordinary async methods in every layer, a put on a single
/// member took a tenth more CPU, even with the runtime async of .NET 11.
/// </remarks>
/// <param name="Start">When the proposal or the read began, as a <see cref="System.Diagnostics.Stopwatch"/> timestamp.</param>
/// <param name="Consensus">
/// The proposal, whose result is the applier's response, or the read barrier. It is complete if there is neither.
/// </param>
/// <param name="Caller">The user for whom a write has been proposed; otherwise null, as without a login.</param>
internal readonly record struct PendingKvRequest(KvWork Work, ServerCallContext Context, long Start,
    ValueTask<object> Consensus, AuthInfo? Caller = null) : ICriticalNotifyCompletion
{
    public bool IsCompleted => Consensus.IsCompleted;

    public PendingKvRequest GetAwaiter() => this;

    public void OnCompleted(Action continuation) => Consensus.ConfigureAwait(false).GetAwaiter().OnCompleted(continuation);

    public void UnsafeOnCompleted(Action continuation) =>
        Consensus.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(continuation);

    /// <summary>It does not throw. A failure of <see cref="Consensus"/> is handled when the request is finished.</summary>
    public PendingKvRequest GetResult() => this;
}
