using Quorate.Mvcc;
using Quorate.Replication.Applying;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Runs the rule of the brake in a model of a member, with random quotas, static data, retentions, write rates and disks. The
/// model knows what the rule does not: the overhead of pages, and the true length of each scan.
/// </summary>
public sealed class CompactionBrakeTests
{
    private const int Loads = 1500;

    [Fact]
    public void A_load_that_fits_raises_no_alarm_and_is_never_stopped()
    {
        int braked = 0;
        for (int seed = 0; seed < Loads; seed++)
        {
            Load load = Load.Random(seed);
            Outcome outcome = Run(load, hasBrake: true);

            Assert.True(outcome.LeastRoom > 0, $"seed {seed}: {load}, {outcome}");

            // Each scan frees only what was written before it began, so at best each can take half of the spare room.
            double best = Math.Min(load.Rate, load.Spare / 2 / load.Overhead / load.LongestCompaction);
            Assert.True(outcome.Written > 0.75 * best * load.Duration, $"seed {seed}: {load}, {outcome}");
            braked += outcome.WasDelayed ? 1 : 0;
        }

        Assert.InRange(braked, Loads / 5, Loads);
    }

    /// <summary>The margin is the room that each compaction leaves to the next one, and the error of the estimate.</summary>
    [Fact]
    public void A_write_is_delayed_only_if_most_of_the_spare_room_would_be_used_otherwise()
    {
        int close = 0;
        for (int seed = 0; seed < Loads; seed++)
        {
            Load load = Load.Random(seed);
            double used = 1 - (Run(load, hasBrake: false).LeastRoom / load.Spare);
            if (used <= 0.5)
            {
                Assert.False(Run(load, hasBrake: true).WasDelayed, $"seed {seed}: {load} uses {used:p0}");
                close += used > 0.3 ? 1 : 0;
            }
        }

        Assert.InRange(close, Loads / 30, Loads);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100_000_000)]
    public void Each_step_grants_room_even_if_the_estimate_was_too_low_or_the_disk_has_suddenly_lost_room(long unread)
    {
        CompactionBrake brake = new CompactionBrake(0).Next(0, room: 1_000_000_000, new(Read: 50_000_000, unread));
        long written = 0;
        for (int step = 1; step < 50; step++)
        {
            brake = brake.Next(written, 10_000_000 - written, new(50_000_000 + (step * 1_000_000), unread));
            Assert.InRange(brake.Allowance, 1, (10_000_000 - written + 3) / 4);
            written += brake.Allowance;
        }
    }

    [Fact]
    public void Neither_a_full_database_nor_one_without_a_quota_is_braked()
    {
        var progress = new CompactionProgress(Read: 1, Unread: 1000);
        Assert.Equal(long.MaxValue, new CompactionBrake(0).Next(1000, room: 0, progress).Allowance);
        Assert.InRange(new CompactionBrake(0).Next(1000, long.MaxValue, progress).Allowance, 1L << 60, long.MaxValue);
    }

    /// <param name="hasBrake">False for a member that delays no write, and whose scan never pauses.</param>
    private static Outcome Run(Load load, bool hasBrake)
    {
        // The bytes that were written up to each tick stand for its revision.
        var writtenAt = new double[Load.Ticks + 1];
        double tick = load.Duration / Load.Ticks, written = 0, wanted = 0, removed = 0, least = double.MaxValue;
        double requested = 0, through = 0, length = 0, read = 0, cleaned = 0, due = load.Period;
        CompactionBrake? brake = null;
        bool wasDelayed = false;
        for (int now = 0; now < Load.Ticks; now++)
        {
            writtenAt[now] = written;
            if (now * tick >= due)
            {
                due = (now * tick) + load.Period;
                requested = writtenAt[Math.Max(now - (int)(load.Retention / tick), 0)];
            }

            if (brake is { } running)
            {
                double duty = !hasBrake || running.IsPressing || running.IsBehind ? 1 : 1.0 / 3;
                cleaned += read >= length ? tick / load.Cleaning : 0;
                read = Math.Min(read + (load.Speed * tick * duty), length);

                // The worst order: the scan passes all static data before it finds a row to remove.
                removed = through - Math.Min(length - read, through - removed);
                brake = cleaned >= 1 ? null : brake;
            }

            if (brake is null && (requested > through || now == 0))
            {
                (brake, through, read, cleaned) = (new CompactionBrake((long)written), requested, 0, 0);
                length = load.Static + through - removed;
            }

            double unread = read >= length ? 0 : Math.Max((length * load.Error) - read, 0);
            brake = brake?.Next((long)written, (long)Room(), new((long)read, (long)unread, cleaned, requested > through));

            // Waiting writes time out eventually. The last put of a tick may exceed the allowance.
            wanted = Math.Min(wanted + (load.Rate * tick), load.Put + (3 * load.Rate * tick));
            double allowance = hasBrake ? brake?.Allowance ?? double.MaxValue : double.MaxValue;
            double puts = Math.Min(Math.Floor(wanted / load.Put), Math.Ceiling(Math.Max(allowance, 0) / load.Put));
            (written, wanted) = (written + (puts * load.Put), wanted - (puts * load.Put));
            wasDelayed |= wanted > load.Put * 1.001;
            least = Math.Min(least, Room());
        }

        return new Outcome(least, written, wasDelayed);

        double Room() => load.Quota - (load.Overhead * (load.Static + written - removed));
    }

    private sealed record Outcome(double LeastRoom, double Written, bool WasDelayed);

    /// <summary>Sizes are in bytes, and times in seconds.</summary>
    /// <param name="Spare">The part of the quota that the load would leave free if compactions took no time.</param>
    /// <param name="Cleaning">How long a compaction takes for the index.</param>
    /// <param name="Overhead">The bytes of pages for each byte of rows.</param>
    /// <param name="Error">The factor by which the estimate of a scan's length is wrong.</param>
    private sealed record Load(double Static, double Rate, double Retention, double Period, double Speed, double Cleaning,
        double Overhead, double Error, double Put, double Spare)
    {
        public const int Ticks = 6000;

        public double Quota => Spare + (Overhead * (Static + (Rate * (Retention + Period))));

        public double LongestCompaction => ((Static + (Spare / Overhead) + (Rate * Period)) / Speed) + Cleaning;

        public double Duration => 20 * Static / Speed;

        public static Load Random(int seed)
        {
            var random = new Random(seed);
            double data = Between(1e8, 8e9), speed = Between(4e6, 1e9), scan = data / speed;
            double spare = data * Between(0.02, 2), rate = Math.Min(spare / scan * Between(0.02, 10), speed * 2);
            return new Load(data, rate, Retention: scan * Between(0.01, 5), Period: scan * Between(0.02, 3), speed,
                Cleaning: scan * Between(0.001, 0.2), Overhead: Between(1, 1.5), Error: Between(0.85, 1.15),
                Put: Math.Min(Between(100, 1.5e6), spare / 200), spare);

            double Between(double least, double most) => least * Math.Pow(most / least, random.NextDouble());
        }
    }
}
