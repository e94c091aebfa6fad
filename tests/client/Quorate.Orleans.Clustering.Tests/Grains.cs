namespace Quorate.Orleans.Clustering.Tests;

public interface ICounterGrain : IGrainWithStringKey
{
    Task<int> IncrementAsync();

    /// <summary>Registers a reminder that fires after three seconds.</summary>
    Task RemindAsync();

    /// <summary>Returns how often the reminder has fired.</summary>
    Task<int> GetReminderCountAsync();
}

public sealed class CounterGrain : Grain, ICounterGrain, IRemindable
{
    private int _count;
    private int _reminders;

    public Task<int> IncrementAsync() => Task.FromResult(++_count);

    public Task RemindAsync() => this.RegisterOrUpdateReminder("wake", TimeSpan.FromSeconds(3), TimeSpan.FromMinutes(2));

    public Task<int> GetReminderCountAsync() => Task.FromResult(_reminders);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        _reminders++;
        return Task.CompletedTask;
    }
}
