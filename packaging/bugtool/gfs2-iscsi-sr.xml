<capability pii="maybe" max_size="8388608" max_time="180" mime="text/plain" checked="true"/>
