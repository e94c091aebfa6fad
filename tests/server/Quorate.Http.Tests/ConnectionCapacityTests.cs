using Quorate.Fairness;
using Quorate.Http.Listening;

namespace Quorate.Http.Tests;

/// <summary>Connections, their streams and their handshakes share the memory of a container.</summary>
public sealed class ConnectionCapacityTests
{
    private const int StreamSize = 7 << 10;

    [Theory]
    [InlineData(16, 256, 256)]
    [InlineData(128, 7168, 2275)]
    [InlineData(512, 31744, 13198)]
    [InlineData(1024, 64512, 27761)]
    public void The_connection_limit_grows_with_the_container(long mebibytes, long plain, long withTls) =>
        Assert.Equal((plain, withTls), (In(mebibytes).Capacity, In(mebibytes, hasTls: true).Capacity));

    [Theory]
    [InlineData(10, 7888, 266)]
    [InlineData(4500, 2756, 4756)]
    [InlineData(7168, 1024, 6272)]
    public void Streams_get_what_connections_leave_and_neither_locks_the_other_out(long connections, int streams, long capacity)
    {
        ConnectionCapacity memory = In(128);

        Assert.Equal(streams, Enumerable.Range(0, 10_000).Count(_ => memory.TryAddStream(StreamSize, connections)));
        Assert.Equal(capacity, memory.Capacity);
    }

    /// <summary>etcd needs more than 80 KiB for a TLS connection with a watch stream and a lease stream.</summary>
    [Theory]
    [InlineData(128)]
    [InlineData(1024)]
    public void A_fleet_fits_into_the_memory_that_etcd_needs_for_it(long mebibytes)
    {
        ConnectionCapacity memory = In(mebibytes, hasTls: true);
        for (int clients = 1; clients <= (mebibytes - 20) * 1024 / 80; clients++)
        {
            Assert.True(memory.TryAddStream(StreamSize, clients) && memory.TryAddStream(StreamSize, clients));
        }
    }

    [Fact]
    public void A_wave_of_handshakes_delays_connections_but_refuses_no_stream()
    {
        ConnectionCapacity memory = In(128, hasTls: true);
        memory.AddHandshakes(600);

        Assert.Equal(1450, Enumerable.Range(0, 1450).Count(_ => memory.TryAddStream(StreamSize, 1450)));
        Assert.InRange(memory.Capacity, 0, 1450);
    }

    [Fact]
    public void Fewer_connections_fit_with_HTTP_1()
    {
        ConnectionCapacity memory = In(128);
        memory.AddExtra(3018 * HalfClose.Http1Bytes);

        Assert.Equal(3018, memory.Capacity);
    }

    [Fact]
    public void Connections_that_outgrow_the_heap_are_shed_without_waiting_for_a_tick()
    {
        int rounds = 0;
        ConnectionCapacity memory = In(128);
        memory.Join(new HeapPlan(() => 96 << 20) { ShedClients = () => rounds++ }, () => 5000);

        memory.AddExtra(5000 * 2000);
        Assert.Equal(0, rounds);
        memory.AddExtra(5000 * 4000);
        Assert.Equal(1, rounds);
    }

    [Fact]
    public void Only_a_shortage_that_the_growth_of_connections_deepens_is_an_overrun()
    {
        var plan = new HeapPlan(() => 96 << 20);
        ConnectionCapacity memory = In(128);
        memory.Join(plan, () => 2000);
        memory.AddExtra(10 << 20);

        plan.LoadingBytes = 50 << 20;
        memory.AddExtra(1 << 20);
        Assert.False(memory.IsOverrun);
        memory.AddExtra(2 << 20);
        Assert.True(memory.IsOverrun);
        plan.LoadingBytes = 0;
        Assert.False(memory.IsOverrun);
    }

    private static ConnectionCapacity In(long mebibytes, bool hasTls = false) =>
        new(new HeapPlan(() => (mebibytes << 20) / 4 * 3, container: () => mebibytes << 20)) { HasTls = hasTls };
}
