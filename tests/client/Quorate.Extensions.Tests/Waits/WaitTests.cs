using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Quorate.Client.DependencyInjection;
using Quorate.DistributedLock;
using Quorate.Server.Hosting;

namespace Quorate.Extensions.Tests.Waits;

/// <summary>Holds the <see cref="WaitList"/> against the public API, a faulty cluster and the manual.</summary>
public sealed class WaitTests(WaitCluster cluster) : IClassFixture<WaitCluster>
{
    public static TheoryData<string> Entries { get; } = [.. WaitList.Methods.Keys];

    public static TheoryData<string> QueueEntries { get; } =
        [.. WaitList.Methods.Where(entry => entry.Value == Bound.SessionTtl).Select(entry => entry.Key)];

    internal static Assembly[] Packages { get; } =
    [
        typeof(EtcdClient).Assembly, typeof(EtcdClientServices).Assembly, typeof(EtcdConfigurationExtensions).Assembly,
        typeof(EtcdHostingExtensions).Assembly, typeof(EtcdServiceDiscoveryExtensions).Assembly,
        typeof(EtcdDistributedLock).Assembly, typeof(EtcdServer).Assembly, typeof(EtcdTestCluster).Assembly,
    ];

    private static ILookup<string, MethodInfo> PublicWaits { get; } = Packages.SelectMany(package => package.GetExportedTypes())
        .SelectMany(type => type.GetMethods(
            BindingFlags.Public | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly))
        .Where(MayWait).ToLookup(EntryOf);

    [Fact]
    public void The_list_has_every_public_method_that_can_wait()
    {
        string[] missing = [.. PublicWaits.Select(group => group.Key).Except(WaitList.Methods.Keys)
            .Except(WaitList.ServerMethods.Keys)];
        Assert.True(missing.Length == 0, $"Enter {string.Join(", ", missing)} in Waits/WaitList.cs, whose remarks say how.");
    }

    /// <summary>It reads the sources, because a reference to the package would bring all of Aspire into this project.</summary>
    [Fact]
    public void The_package_for_Aspire_has_no_wait_to_list()
    {
        string[] files = Directory.GetFiles(Path.Combine(PublicApi.Repository(), "src/client/Quorate.Aspire.Hosting"), "*.cs");

        Assert.NotEmpty(files);
        Assert.DoesNotContain(files.SelectMany(File.ReadLines), line => !line.Contains(" Main(", StringComparison.Ordinal)
            && Regex.IsMatch(line, @"Task|Async|CancellationToken|Hosted\w*Service|BackgroundService"));
    }

    [Fact]
    public void The_manual_names_every_method_that_the_call_timeout_does_not_end()
    {
        string page = File.ReadAllText(Path.Combine(PublicApi.Repository(), "docs/dotnet/waits.md"));
        Assert.All(WaitList.Methods.Concat(WaitList.ServerMethods).Where(entry => entry.Value != Bound.CallTimeout),
            entry => Assert.Contains(PublicWaits[entry.Key].First().Name switch
            {
                string name when name.Contains("Acquire", StringComparison.Ordinal) => "`Acquire`",
                string name => $"`{name}`",
            }, page));
    }

    [Theory]
    [MemberData(nameof(Entries))]
    public async Task A_wait_ends_by_its_listed_bound(string entry)
    {
        Bound bound = WaitList.Methods[entry];
        Assert.NotEmpty(PublicWaits[entry]);
        foreach (MethodInfo overload in PublicWaits[entry])
        {
            await cluster.UnderEachFaultAsync(async scene =>
            {
                using var stop = new CancellationTokenSource();
                Func<Task> call = await PrepareAsync(overload, scene, bound, stop.Token);
                scene.Break();

                Task wait = WaitScene.Begin(call);
                if (bound == Bound.Cancellation && await scene.OutlastsAsync(wait))
                {
                    await stop.CancelAsync();
                }

                await ExpectEndAsync(overload, scene, wait, stop.Token);
            });
        }
    }

    [Theory]
    [MemberData(nameof(QueueEntries))]
    public Task A_wait_behind_the_holder_of_a_lock_ends_with_its_session(string entry) =>
        Task.WhenAll(PublicWaits[entry].Select(overload => cluster.UnderEachFaultAsync(async scene =>
        {
            using var stop = new CancellationTokenSource();
            var locks = new EtcdDistributedSynchronizationProvider(scene.Client, WaitScene.Never);
            object[] holders =
            [
                await scene.Client.LockAsync(WaitSubjects.Name, WaitScene.Never),
                await locks.CreateLock(WaitSubjects.Name).AcquireAsync(),
                await locks.CreateReaderWriterLock(WaitSubjects.Name).AcquireWriteLockAsync(),
            ];
            Task wait = WaitScene.Begin(await PrepareAsync(overload, scene, Bound.SessionTtl, stop.Token));
            await Eventually.HoldsAsync(async () =>
                (await scene.Client.GetPrefixAsync("")).Count(pair => pair.Lease != 0) > holders.Length);
            scene.Break();
            if (scene.Fault == Fault.Flooded)
            {
                // No limit refuses renewals, so the session lives, and the caller rightly waits for its turn.
                await stop.CancelAsync();
            }

            await ExpectEndAsync(overload, scene, wait, stop.Token);
            GC.KeepAlive(holders);
        })));

    private static async Task<Func<Task>> PrepareAsync(MethodInfo overload, WaitScene scene, Bound bound, CancellationToken stop)
    {
        MethodInfo method = WaitSubjects.Close(overload);
        object? subject = await WaitSubjects.CreateAsync(method.DeclaringType!, scene, bound);
        object?[] arguments = [.. method.GetParameters().Select(each => WaitSubjects.ArgumentFor(each, scene, bound, stop))];
        return () => DrainAsync(method.Invoke(subject, BindingFlags.DoNotWrapExceptions, null, arguments, null));
    }

    private static async Task ExpectEndAsync(MethodInfo overload, WaitScene scene, Task wait, CancellationToken stop)
    {
        await scene.AwaitEndAsync(wait, $"{overload}, despite its bound in Waits/WaitList.cs,");

        // Any other error, as for a bad argument, would mean that the method has not come to its wait.
        Exception? error = await Record.ExceptionAsync(() => wait);
        Assert.True(error is null or EtcdException || (error is OperationCanceledException && stop.IsCancellationRequested),
            $"{overload}, {scene.Fault}: {error}");
    }

    private static bool MayWait(MethodInfo method) => !method.IsSpecialName && (method.Name == nameof(IDisposable.Dispose)
        || method.Name.Contains("Async", StringComparison.Ordinal) || method.ReturnType.GetMethod("GetAwaiter") is not null
        || method.GetParameters().Any(parameter => parameter.ParameterType == typeof(CancellationToken)));

    private static string EntryOf(MethodInfo method)
    {
        string name = $"{method.DeclaringType!.Name}.{method.Name}";
        return method.GetParameters().Select(each => $"{name}({each.Name})").FirstOrDefault(WaitList.Methods.ContainsKey) ?? name;
    }

    /// <summary>Awaits what a method has returned, and reads a sequence to its end.</summary>
    private static async Task DrainAsync(object? result)
    {
        if (result?.GetType().GetMethod(nameof(ValueTask.AsTask)) is { } convert)
        {
            result = convert.Invoke(result, null);
        }

        if (result is IAsyncEnumerable<object> sequence)
        {
            await sequence.CountAsync();
        }
        else if (result is IAsyncEnumerator<object> items)
        {
            while (await items.MoveNextAsync())
            {
            }
        }
        else if (result is Task task)
        {
            await task;
        }
    }
}
