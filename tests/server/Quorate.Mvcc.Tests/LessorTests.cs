using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

public sealed class LessorTests
{
    private const int Ttl = 10;
    private const int Spread = 750;

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(999, 999)]
    [InlineData(2000, Spread)]
    public void A_new_leader_spreads_out_the_expiry_of_many_leases_to_at_most_750_per_second(int count, int inFirstSecond)
    {
        using Backend backend = Open();
        Lessor lessor = LessorWith(backend, count);
        lessor.Promote(TimeSpan.FromSeconds(1));
        Assert.Empty(Expired(lessor, Ttl));
        int[] expired = [.. Enumerable.Range(0, 3).Select(_ => Expired(lessor, 1).Count)];
        Assert.Equal([inFirstSecond, Math.Min(count - inFirstSecond, Spread), Math.Max(count - (2 * Spread), 0)], expired);
    }

    [Fact]
    public void The_measured_keys_of_a_lease_follow_attachments_and_moves()
    {
        using Backend backend = Open();
        Lessor lessor = LessorWith(backend, 2);
        lessor.Attach(new byte[3], 1);
        lessor.Attach(new byte[50], 1);
        lessor.Attach(new byte[700], 1);
        lessor.Attach(new byte[700], 1);
        Assert.Equal((3, 753), lessor.MeasureKeys(1));

        lessor.Attach(new byte[3], 2);

        Assert.Equal([(2, 750), (1, 3), (0, 0)], [lessor.MeasureKeys(1), lessor.MeasureKeys(2), lessor.MeasureKeys(3)]);
    }

    /// <summary>The renewed lease also moves to the end of Lessor.List, which sorts leases by their remaining time.</summary>
    [Fact]
    public void Renewing_a_lease_postpones_its_expiry()
    {
        using Backend backend = Open();
        Lessor lessor = LessorWith(backend, 3);
        lessor.Promote(TimeSpan.Zero);
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(Ttl, lessor.Renew(1, out _));
        Assert.Equal([2, 3, 1], lessor.List());
        Assert.Equal([2, 3], Expired(lessor, 5).Order());
        Assert.Equal([1], Expired(lessor, 5));
    }

    [Fact]
    public void Reloading_leases_from_the_backend_keeps_grants_and_revocations_that_are_not_yet_on_disk()
    {
        using Backend backend = Open();
        Lessor lessor = LessorWith(backend, 3);
        backend.Commit();
        lessor.Revoke(2);
        lessor.Grant(4, Ttl);
        lessor.Reload(new Dictionary<byte[], long>());
        Assert.Equal([1, 3, 4], lessor.List());
    }

    /// <summary>With short-lived locks, many leases are revoked long before they would expire.</summary>
    [Fact]
    public void Revoked_leases_do_not_stay_in_memory_until_they_would_have_expired()
    {
        using Backend backend = Open();
        Lessor lessor = LessorWith(backend, 10);
        lessor.Promote(TimeSpan.Zero);
        for (int id = 100; id < 20_000; id++)
        {
            lessor.Grant(id, Lessor.MaxTtl);
            lessor.Revoke(id);
        }

        Assert.InRange(lessor.QueuedExpiries, 10, 2000);
        Assert.Equal(10, Expired(lessor, Ttl).Count);
    }

    private static Backend Open() => Backend.Open(new SimulatedDisk(1).Mount(), "/db");

    private Lessor LessorWith(Backend backend, int count)
    {
        var lessor = new Lessor(backend, _time, minTtl: 1);
        for (int id = 1; id <= count; id++)
        {
            lessor.Grant(id, Ttl);
        }

        return lessor;
    }

    private IReadOnlyList<long> Expired(Lessor lessor, int afterSeconds)
    {
        _time.Advance(TimeSpan.FromSeconds(afterSeconds));
        return lessor.DequeueExpired(int.MaxValue, TimeSpan.FromHours(1));
    }
}
