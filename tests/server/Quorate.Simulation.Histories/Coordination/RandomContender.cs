using Google.Protobuf;
using Quorate.Protocol.Elections;

namespace Quorate.Simulation.Histories.Coordination;

/// <summary>
/// A client that competes for one name, by Lock or by Campaign. It cancels and repeats calls, loses its lease while it waits, and
/// picks a new route for every call.
/// </summary>
/// <param name="routes">Returns the current routes, of which there is at least one.</param>
/// <param name="longestPause">The longest time for which it rests, waits before it cancels, or holds the lock.</param>
internal sealed class RandomContender(CoordinationHistory history, string name, Func<IReadOnlyList<IRoute>> routes,
    TimeProvider time, TimeSpan longestPause, Random random)
{
    private const int MaxTtl = 5;
    private const int MaxRenewals = 5;
    private const int Proclamations = 3;

    private IRoute Route
    {
        get
        {
            IReadOnlyList<IRoute> all = routes();
            return all[random.Next(all.Count)];
        }
    }

    /// <summary>Runs one session from the grant of its lease to its end.</summary>
    public async Task RunOnceAsync()
    {
        await PauseAsync();
        var session = new RecordedSession(history, random.NextInt64(1, long.MaxValue));
        if (await FailureOf(session.OpenAsync(Route, random.Next(2, MaxTtl + 1))) is null)
        {
            await FailureOf(CompeteAsync(session, isCampaign: random.Next(2) == 0));
            await FailureOf(RevokeDuringRenewalAsync(session));
        }
    }

    private static async Task<CallFailedException?> FailureOf(Task call)
    {
        try
        {
            await call;
            return null;
        }
        catch (CallFailedException failure)
        {
            return failure;
        }
    }

    private async Task CompeteAsync(RecordedSession session, bool isCampaign)
    {
        using CancellationTokenSource first = new(), second = new();
        List<Task<LeaderKey>> calls = [session.AcquireAsync(Route, name, isCampaign, first.Token)];
        await Task.WhenAny(calls[0], PauseAsync());
        switch (random.Next(7))
        {
            case 0:
                first.Cancel();
                break;
            case 1 or 2:
                calls.Add(session.AcquireAsync(Route, name, isCampaign, second.Token));
                first.Cancel();
                break;
            case 3:
                calls.Add(session.AcquireAsync(Route, name, isCampaign, second.Token));
                await Task.WhenAny(calls[1], PauseAsync());
                second.Cancel();
                (random.Next(2) == 0 ? first : null)?.Cancel();
                break;
            case 4:
                await FailureOf(session.RevokeAsync(Route));
                break;
        }

        CallFailedException?[] failures = await Task.WhenAll(calls.Select(FailureOf));
        if (calls.Find(call => call.IsCompletedSuccessfully) is { } granted)
        {
            await HoldAsync(session, await granted, isCampaign);
        }
        else if (failures.All(failure => failure!.CouldCleanUp))
        {
            await session.AbandonAsync(Route, name);
        }
    }

    private async Task HoldAsync(RecordedSession session, LeaderKey held, bool isCampaign)
    {
        await Task.WhenAll(Enumerable.Range(0, isCampaign ? Proclamations : 0)
            .Select(number => ByteString.CopyFromUtf8(CoordinationHistory.Proclamation + number))
            .Select(value => Route.CallAsync(new ProclaimRequest { Leader = held, Value = value }, default)));
        await PauseAsync();
        await session.ReleaseAsync(Route, held, isCampaign);
    }

    /// <summary>A route that merges renewals must not answer the last with the response to an earlier one.</summary>
    private async Task RevokeDuringRenewalAsync(RecordedSession session)
    {
        IRoute renewing = Route;
        Task revocation = FailureOf(session.RevokeAsync(Route)), earlier = RenewMeanwhileAsync();
        await revocation;
        await Task.WhenAll(session.RenewAsync(renewing), earlier);

        async Task RenewMeanwhileAsync()
        {
            for (int count = 0; count < MaxRenewals && !revocation.IsCompleted; count++)
            {
                await session.RenewAsync(renewing);
            }
        }
    }

    /// <summary>Most pauses are short, so that calls also overtake each other within one round trip.</summary>
    private Task PauseAsync() => Task.Delay(longestPause * Math.Pow(random.NextDouble(), 3), time);
}
