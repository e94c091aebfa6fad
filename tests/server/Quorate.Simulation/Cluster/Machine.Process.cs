using System.Runtime.ExceptionServices;
using Quorate.Raft.Verification;
using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using Quorate.Simulation.Time;
using Quorate.Storage;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// Runs the real <see cref="MemberRunner"/>. Each of its attempts is an incarnation, so that nothing of an ended member acts
/// later.
/// </summary>
internal sealed partial class Machine
{
    /// <summary>Tells the runner that its member has ended. After a crash it never completes, so the runner ends too.</summary>
    private TaskCompletionSource<bool> _ended = new();

    /// <summary>Set while a runner waits for the incarnation of its next attempt.</summary>
    private TaskCompletionSource? _nextAttempt;

    /// <summary>A process keeps its flags, also after the operator has removed one from the settings.</summary>
    private bool _wasStartedToForce;

    private async Task RunProcessAsync()
    {
        _wasStartedToForce = ForcesNewCluster || KeepsForceFlag;
        int incarnation = Incarnation;
        RetryReason? retry = null;
        bool hasRetried = false;
        var runner = new MemberRunner(new VirtualClock(_cluster.Scheduler, _rate, _offset)) { Retrying = why => retry = why };
        try
        {
            Exit(await runner.RunAsync(AttemptAsync, () => incarnation == Incarnation ? _ended.Task : Task.FromResult(false),
                CancellationToken.None));
        }
        catch (Exception error) when (retry is not null && Is<SimulatedCrashException>(error))
        {
            CrashAtWrite(incarnation);
            NoteRetry(retry.Value);
        }
        catch (Exception error) when (incarnation != Incarnation || Is<SimulatedCrashException>(error))
        {
            CrashAtWrite(incarnation);
        }
        catch (Exception error) when (Is<SimulatedFaultException>(error))
        {
            EndByFault(error);
        }
        catch (BootstrapException error) when (error.Message == StartRefusals.SpentFlag && !hasRetried)
        {
            // A retry must ignore the flag, so it may not end here.
            _cluster.Trace.Mark(Number, $"refuses to start: {error.Message}", "!");

            // The operator follows the advice: to force on purpose, the marker goes, and otherwise the flag.
            if (ForcesNewCluster)
            {
                Files.Delete($"{Data}/member/forced");
                Files.SyncDirectory($"{Data}/member");
            }

            End();
            KeepsForceFlag &= ForcesNewCluster;
            RefusedForceFlag?.Invoke();
        }
        catch (BootstrapException error) when (MayBeMisplaced)
        {
            Refuse(error);
        }
        catch (BootstrapException error) when (IsWiped)
        {
            RefuseWiped(error.Message);
        }
        catch (Exception error) when (_isDamaged && (Is<StorageException>(error)
            || error is BootstrapException or RaftFatalException))
        {
            _cluster.Trace.Mark(Number, $"refuses to start: {error.Message}", "!");
            End();
            IsGone = true;
            _cluster.Lost?.Invoke(this);
        }
        catch (BootstrapException error) when (_joins && Id is null)
        {
            // No peer was reachable, or the machine's --initial-cluster list is out of date. The machine starts again in a
            // second, possibly with an updated list.
            _cluster.Trace.Write(Number, $"cannot join: {error.Message}");
            End();
            NeedsMemberList = true;
            _cluster.Scheduler.After(TimeSpan.FromSeconds(1), StartIfDown);
        }

        async Task AttemptAsync()
        {
            if (incarnation != Incarnation)
            {
                return;
            }

            if (retry is { } reason)
            {
                hasRetried = true;
                Crash(CrashLoss.None);
                NoteRetry(reason);
                (retry, _nextAttempt) = (null, new());
                _cluster.Scheduler.After(TimeSpan.Zero, StartIfDown);
                await _nextAttempt.Task;
            }

            await StartMemberAsync(runner, incarnation = Incarnation);
        }
    }

    private async Task StartMemberAsync(MemberRunner runner, int incarnation)
    {
        _ended = new();
        Member started = await (UsesJoin ? StartJoinerAsync(runner)
            : runner.StartMemberAsync(Options(), _transport!, null, null, Identified, CancellationToken.None));
        if (incarnation == Incarnation)
        {
            _member = started;

            // The repair from a peer would hide damage that the member has caused itself. It cannot tell a failed read
            // from damage.
            bool hasReadFailed = _disk.FailedCall?.StartsWith("read ", StringComparison.Ordinal) == true;
            Truth.Expect(_wasEverDamaged || hasReadFailed || _disk.WrittenOf($"{Data}/member/snap/db.broken") == 0,
                $"machine {Number} has repaired a database that no fault has damaged");

            // A successful startup shows that any injected corruption is gone, unless startup left some database pages
            // unchecked.
            _isDamaged &= started.Backend.HasUncheckedPages;
            Wake();
        }
    }

    private void NoteRetry(RetryReason reason)
    {
        Truth.Expect(reason != RetryReason.DatabaseDamaged || _isDamaged,
            $"machine {Number} finds damage that no fault has caused");
        if (reason is not (RetryReason.DataAppeared or RetryReason.DatabaseDamaged))
        {
            Discarded?.Invoke();
            Forget();
        }
    }

    private void Exit(RunOutcome outcome)
    {
        switch (outcome)
        {
            case RunOutcome.Fail { StartError: { } error }:
                ExceptionDispatchInfo.Throw(error);
                break;
            case RunOutcome.Fail or RunOutcome.Retire
                when _member!.Failure is { Message: not StartErrors.OutdatedData } failure:
                _cluster.Fail(new SimulationFailure($"machine {Number} cannot continue: {failure.Message}", failure));
                break;
            case RunOutcome.Fail or RunOutcome.Retire:
                IsGone = !UsesJoin;
                End();
                Left?.Invoke();
                break;
        }
    }
}
