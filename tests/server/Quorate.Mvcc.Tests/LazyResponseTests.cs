using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// Tests how much memory a pending response uses, and whether it keeps a read transaction open. A response is pending while it is
/// queued in the FairScheduler, and while the client has not yet read it.
/// </summary>
public sealed class LazyResponseTests : IDisposable
{
    private const int Keys = 4000;

    private readonly FakeTimeProvider _time = new();
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");
    private readonly FairScheduler _scheduler;
    private readonly Accounts _accounts;

    public LazyResponseTests()
    {
        _scheduler = new FairScheduler(maxThreads: 0, _time);
        _accounts = new Accounts(_scheduler, new MemoryBudget(128 * 1024, _time));
        _store.Keyspace.OldStates.Time = _time;
        for (int key = 0; key < Keys; key++)
        {
            _store.Put($"k{key:d4}", new string('v', 500));
        }

        _store.Backend.Commit();
    }

    private static RangeRequest All => new() { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("l") };

    private static TxnRequest PutAndFiftyLists => new()
    {
        Success =
        {
            new RequestOp { RequestPut = new PutRequest { Key = TestStore.Bytes("x") } },
            Enumerable.Repeat(new RequestOp { RequestRange = All }, 50),
        },
    };

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Applying_a_transaction_does_not_load_the_results_of_its_range_requests_into_memory(bool hasCaller)
    {
        TxnRequest request = PutAndFiftyLists;
        long before = GC.GetAllocatedBytesForCurrentThread();
        using var response = _store.Keyspace.Write(request, hasCaller) as LazyResponse;

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 200_000);
        Assert.Equal((hasCaller, 1), (response is not null, _store.Read("x").Count));
    }

    [Fact]
    public async Task A_range_response_larger_than_the_memory_budget_is_sent_completely()
    {
        using LazyResponse response = await PlanAsync(_store.Keyspace.BeginRange(All));

        Assert.Equal(Keys, ((RangeResponse)response.ToMessage()).Kvs.Count);
        response.Dispose();
        Assert.Equal(0, _accounts.Budget.Used);
    }

    [Fact]
    public void A_pending_read_of_one_key_uses_about_one_kilobyte_of_the_memory_budget()
    {
        using LazyResponse response = _store.Keyspace.BeginRange(new RangeRequest { Key = TestStore.Bytes("k0000") });
        response.Account = _accounts.Of("a");
        Assert.True(response.TryPlanAtOnce());
        response.Prolong();

        Assert.InRange(_accounts.Budget.Used, 1000, 1500);
    }

    [Fact]
    public async Task A_range_request_is_refused_if_sorting_its_result_would_exceed_the_memory_budget()
    {
        RangeRequest sorted = All;
        sorted.SortOrder = RangeRequest.Types.SortOrder.Descend;
        using LazyResponse response = _store.Keyspace.BeginRange(sorted);

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => PlanAsync(response));
        Assert.Equal((StatusCode.ResourceExhausted, MemoryBudget.ShortageText), (error.Code, error.Message));
    }

    [Fact]
    public async Task A_sort_by_value_fits_into_the_memory_budget_whenever_another_sort_does()
    {
        Assert.Equal(await MostKeysAsync(RangeRequest.Types.SortTarget.Mod),
            await MostKeysAsync(RangeRequest.Types.SortTarget.Value));

        async Task<int> MostKeysAsync(RangeRequest.Types.SortTarget target)
        {
            for (int keys = 50; ; keys += 50)
            {
                Assert.InRange(keys, 0, Keys);
                RangeRequest sorted = All;
                (sorted.RangeEnd, sorted.SortTarget) = (TestStore.Bytes($"k{keys:d4}"), target);
                using LazyResponse response = _store.Keyspace.BeginRange(sorted);
                if (await Record.ExceptionAsync(() => PlanAsync(response)) is EtcdException)
                {
                    return keys;
                }
            }
        }
    }

    [Fact]
    public async Task A_write_whose_response_exceeds_the_memory_budget_returns_an_error_saying_that_the_write_was_applied()
    {
        Assert.True(_accounts.Of("a").Reserve(evict: null).TryAdd(_accounts.Budget.Limit / 5 * 4));
        using var response = (LazyResponse)_store.Keyspace.Write(PutAndFiftyLists, hasCaller: true);

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => PlanAsync(response));
        Assert.StartsWith("etcdserver: the request was applied", error.Message);
        Assert.Equal(StatusCode.Unavailable, error.Code);
    }

    [Fact]
    public async Task A_response_that_the_client_has_not_read_yet_does_not_keep_an_old_read_transaction_open()
    {
        using LazyResponse response = await PlanAsync(_store.Keyspace.BeginRange(All));
        Overwrite();
        Assert.Equal(2, _store.Backend.OpenReads);

        _time.Advance(LongReadLimiter.Interval);

        Assert.Equal(1, _store.Backend.OpenReads);
        Assert.All(((RangeResponse)response.ToMessage()).Kvs, pair => Assert.Equal(500, pair.Value.Length));
    }

    [Fact]
    public async Task A_range_request_that_is_cancelled_before_it_runs_reads_no_keys()
    {
        using LazyResponse response = _store.Keyspace.BeginRange(All);
        response.Account = _accounts.Of("a");
        Task planned = response.PlanAsync(new CancellationToken(canceled: true));
        _scheduler.RunTurn();

        await Assert.ThrowsAsync<OperationCanceledException>(() => planned);
        Assert.Null(response.RowsOf(response.Message));
    }

    private void Overwrite()
    {
        _store.Put("k0000", "new");
        _store.Backend.Commit();
    }

    private async Task<LazyResponse> PlanAsync(LazyResponse response)
    {
        response.Account = _accounts.Of("a");
        Task planned = response.PlanAsync(CancellationToken.None);
        _scheduler.RunTurn();
        await planned;
        return response;
    }
}
