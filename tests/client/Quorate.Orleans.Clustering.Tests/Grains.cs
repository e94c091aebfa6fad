namespace Quorate.Orleans.Clustering.Tests;

public interface ICounterGrain : IGrainWithStringKey
{
    Task<int> IncrementAsync();

    /// <summary>Asks to be woken after a moment.</summary>
    Task RemindAsync();

    /// <summary>How often it was woken.</summary>
    Task<int> GetWakesAsync();
}

public sealed class CounterGrain : Grain, ICounterGrain, IRemindable
{
    private int _count;
    private int _wakes;

    public Task<int> IncrementAsync() => Task.FromResult(++_count);

    public Task RemindAsync() => this.RegisterOrUpdateReminder("wake", TimeSpan.FromSeconds(3), TimeSpan.FromMinutes(2));

    public Task<int> GetWakesAsync() => Task.FromResult(_wakes);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        _wakes++;
        return Task.CompletedTask;
    }
}
