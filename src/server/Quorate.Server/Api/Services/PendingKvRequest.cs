using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Auth;

namespace Quorate.Server.Api.Services;

/// <summary>
/// A KV request that waits for the cluster: a write for its entry to be applied, or a read for its read index. Awaiting it yields
/// a second awaitable for the rest of the work, which usually completes at once; callers write <c>await await</c>. This way only
/// the outermost method of a call is suspended. Suspending an async method in every layer would add a quarter to the cost of a
/// put on a single member.
/// </summary>
/// <param name="Request">
/// The RangeRequest or TxnRequest of a read, or the InternalRaftRequest of a write. If the caller of a write could not be
/// identified at once, it is instead the task that performs the whole write.
/// </param>
/// <param name="Start">
/// When the proposal or the read began, as a <see cref="System.Diagnostics.Stopwatch"/> timestamp; 0 if <c>Request</c> is a task.
/// </param>
/// <param name="Caller">The user for whom a write was proposed; null for reads, for tasks and without a login.</param>
internal readonly record struct PendingKvRequest(KvService Service, object Request, ServerCallContext Context, long Start,
    ValueTask<object> Consensus, AuthInfo? Caller = null) : ICriticalNotifyCompletion
{
    public bool IsCompleted => Consensus.IsCompleted;

    public PendingKvRequest GetAwaiter() => this;

    public void OnCompleted(Action continuation) => Consensus.ConfigureAwait(false).GetAwaiter().OnCompleted(continuation);

    public void UnsafeOnCompleted(Action continuation) =>
        Consensus.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(continuation);

    /// <inheritdoc cref="KvService.FinishAsync"/>
    public ConfiguredValueTaskAwaitable<object> GetResult() => Service.FinishAsync(this).ConfigureAwait(false);
}
